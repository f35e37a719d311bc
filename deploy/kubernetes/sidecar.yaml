# An HTTP service that is sharded by tenant, with `cadastre sidecar` in a container of its own and a
# certificate for each pod. The sidecar cannot restart the service here, so a service with a cache
# needs hooks. deployment.yaml has neither limit (docs/operate/deploy.md).
# It needs Kubernetes 1.29 or later, and the cluster of the Helm chart in the namespace prod.
# Replace the two images, and create the keyspace and a certificate for each pod first:
#
#   cadastre keyspace create tenants --kind hash --data shared --placement auto
#   for n in 0 1 2; do
#     cadastre certs issue tenants-$n --dir certs --role node --host tenants.prod.svc.cluster.local
#   done
#   kubectl -n prod create secret generic tenants-tls --from-file=certs/ca.pem \
#     --from-file=certs/tenants-{0,1,2}{,-key}.pem
apiVersion: v1
kind: Service
metadata: { name: tenants, namespace: prod }
spec:
  selector: { app: tenants }
  ports:
    - { name: https, port: 443, targetPort: https }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: tenants, namespace: prod }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: tenants }
---
# The pod's name is the node id, which its certificate must name. A StatefulSet keeps it stable.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: tenants, namespace: prod }
spec:
  replicas: 3
  serviceName: tenants
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: tenants }
  template:
    metadata:
      labels: { app: tenants }
    spec:
      # A stop usually takes seconds. This covers hooks and requests that hang, with default flags.
      # Keep it equal to --stop-timeout plus the preStop pause below.
      terminationGracePeriodSeconds: 185
      # Otherwise the Service named cadastre would set CADASTRE_* variables.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      # The service must answer until its ranges have left. Kubernetes stops a restartable init
      # container only after the other containers have exited, so the service goes here.
      initContainers:
        - name: service
          image: REGISTRY/tenants:1.0.0
          restartPolicy: Always
          # Make it listen on loopback only, so that no caller can bypass the sidecar.
          env:
            - { name: HOST, value: 127.0.0.1 }
            - { name: PORT, value: "3000" }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
      containers:
        - name: cadastre
          image: REGISTRY/cadastre:0.8.0
          args:
            - sidecar
            - $(POD_NAME)
            - --endpoints=cadastre.prod.svc.cluster.local:7400
            - --keyspace=tenants
            - --key-path=/tenants/:key
            - --upstream=127.0.0.1:3000
            # The service caches nothing. Otherwise replace this with --hooks-path.
            - --memory=keep
            - --health-path=/healthz
            - --stop-timeout=180s
            # With IPv6, write [::] and [$(POD_IP)].
            - --listen=0.0.0.0:8443
            - --advertise=$(POD_IP):8443
            - --http=0.0.0.0:8444
            - --data-dir=/var/lib/cadastre/node
            - --listen-tls=required
            - --tls-ca=/etc/cadastre/tls/ca.pem
            - --tls-cert=/etc/cadastre/tls/$(POD_NAME).pem
            - --tls-key=/etc/cadastre/tls/$(POD_NAME)-key.pem
            - --output=json
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
          ports:
            - { name: https, containerPort: 8443 }
            - { name: probes, containerPort: 8444 }
          readinessProbe:
            httpGet: { scheme: HTTPS, port: probes, path: /readyz }
            periodSeconds: 2
          livenessProbe:
            httpGet: { scheme: HTTPS, port: probes, path: /livez }
            timeoutSeconds: 5
          # Kubernetes takes a pod out of the Service while it stops it, and not before. This pause
          # keeps the port open for the callers that are still sent here.
          lifecycle:
            preStop:
              exec: { command: [node, -e, "setTimeout(() => {}, 5000)"] }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/cadastre }
            - { name: tls, mountPath: /etc/cadastre/tls, readOnly: true }
      volumes:
        # It outlasts a restart of the container. A new pod starts with an empty one, and takes
        # the node id over once the old pod's session has ended.
        - { name: data, emptyDir: {} }
        - { name: tls, secret: { secretName: tenants-tls, defaultMode: 0440 } }
