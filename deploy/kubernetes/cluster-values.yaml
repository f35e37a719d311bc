# Values for the Helm chart that let the pods of deployment.yaml join with their service-account
# tokens. The servers read both files of the ConfigMap again every second.
#
#   kubectl get --raw /openid/v1/jwks > jwks.json
#   touch revoked
#   kubectl -n prod create configmap cadastre-auth --from-file=jwks.json --from-file=revoked
config:
  auth:
    keySet: /etc/cadastre/auth/jwks.json
    revoked: /etc/cadastre/auth/revoked
    subjects:
      # Each pod may act only as the node of its own name, and only in this keyspace.
      - subject: system:serviceaccount:prod:tenants
        role: node
        nodeId: "{/kubernetes.io/pod/name}"
        keyspaces: [tenants]
extraVolumes:
  - { name: auth, configMap: { name: cadastre-auth } }
extraVolumeMounts:
  - { name: auth, mountPath: /etc/cadastre/auth, readOnly: true }
