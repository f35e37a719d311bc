# An HTTP service whose data its sidecars keep, in three copies (docs/build/state.md). The volumes
# have the only copies, so run `--state` only as a StatefulSet with volumes, and never as a
# Deployment. It needs Kubernetes 1.29 or later, and the Helm chart's cluster in the namespace prod.
# Replace the two images, and create the keyspace and a certificate for each pod first:
#
#   cadastre keyspace create visits --kind hash --data local --state --replicas 3 --placement auto
#   for n in 0 1 2; do
#     cadastre certs issue visits-$n --dir certs --role node --host visits.prod.svc.cluster.local
#   done
#   kubectl -n prod create secret generic visits-tls --from-file=certs/ca.pem \
#     --from-file=certs/visits-{0,1,2}{,-key}.pem
apiVersion: v1
kind: Service
metadata: { name: visits, namespace: prod }
spec:
  selector: { app: visits }
  ports:
    - { name: https, port: 443, targetPort: https }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: visits, namespace: prod }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: visits }
---
# The pod's name is the node id, which its certificate must name. A StatefulSet keeps it stable.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: visits, namespace: prod }
spec:
  replicas: 3
  serviceName: visits
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: visits }
  template:
    metadata:
      labels: { app: visits }
    spec:
      # A stop usually takes seconds. If several pods stop at once, it lasts until their data is copied.
      # Keep it equal to --stop-timeout plus the preStop pause below.
      terminationGracePeriodSeconds: 185
      # Otherwise the Service named cadastre would set CADASTRE_* variables.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Two copies on one machine would be lost together.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: visits }
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # The service must answer until its ranges have left. Kubernetes stops a restartable init
      # container only after the other containers have exited, so the service goes here.
      initContainers:
        - name: service
          image: REGISTRY/visits:1.0.0
          restartPolicy: Always
          # Make it listen on loopback only, so that no caller can bypass the sidecar.
          env:
            - { name: HOST, value: 127.0.0.1 }
            - { name: PORT, value: "3000" }
            # The state URL must not go to an HTTP proxy, and the sidecar cannot see this
            # container's variables. Add your own hosts to the list.
            - { name: no_proxy, value: 127.0.0.1 }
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
            - --keyspace=visits
            - --key-path=/visits/:key
            - --upstream=127.0.0.1:3000
            - --state
            # Safe while the service's container has the no_proxy above.
            - --allow-unchecked-proxy
            - --transfer-port=8445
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
            - { name: no_proxy, value: 127.0.0.1 }
          ports:
            - { name: https, containerPort: 8443 }
            - { name: probes, containerPort: 8444 }
            - { name: transfer, containerPort: 8445 }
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
            requests: { cpu: 500m, memory: 512Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/cadastre }
            - { name: tls, mountPath: /etc/cadastre/tls, readOnly: true }
      volumes:
        - { name: tls, secret: { secretName: visits-tls, defaultMode: 0440 } }
  # Kubernetes keeps these claims when a pod or the whole StatefulSet is deleted.
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
