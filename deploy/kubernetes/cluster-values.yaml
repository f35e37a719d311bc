# Values for the Helm chart that let the pods of deployment.yaml join with their service-account
# tokens. The servers fetch the keys from the API server, and follow when it changes them. They
# read the ConfigMap's list of revoked tokens again every second.
#
#   touch revoked
#   kubectl -n prod create configmap cadastre-auth --from-file=revoked
config:
  auth:
    keySet: https://kubernetes.default.svc/openid/v1/jwks
    keySetCa: /etc/cadastre/auth/ca.crt
    keySetToken: /etc/cadastre/auth/token
    revoked: /etc/cadastre/auth/revoked
    subjects:
      # Each pod may act only as the node of its own name, and only in this keyspace.
      - subject: system:serviceaccount:prod:tenants
        role: node
        nodeId: "{/kubernetes.io/pod/name}"
        keyspaces: [tenants]
extraVolumes:
  - name: auth
    projected:
      sources:
        - configMap: { name: cadastre-auth }
        # Kubernetes puts this ConfigMap into every namespace.
        - configMap: { name: kube-root-ca.crt }
        # Every service account may read the keys.
        - serviceAccountToken: { path: token }
extraVolumeMounts:
  - { name: auth, mountPath: /etc/cadastre/auth, readOnly: true }
