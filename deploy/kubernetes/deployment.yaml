# An HTTP service that is sharded by tenant and scales by itself. `cadastre sidecar` runs it in each
# pod (docs/operate/deploy.md). It needs the Helm chart with cluster-values.yaml in the namespace prod.
# Replace the two images and the service's command. Create the keyspace and one certificate first:
#
#   cadastre keyspace create tenants --kind hash --data shared --placement auto
#   cadastre certs issue tenants --dir certs --role reader --keyspace tenants \
#     --host tenants.prod.svc.cluster.local
#   kubectl -n prod create secret generic tenants-tls --from-file=ca.crt=certs/ca.pem \
#     --from-file=tls.crt=certs/tenants.pem --from-file=tls.key=certs/tenants-key.pem
apiVersion: v1
kind: ServiceAccount
metadata: { name: tenants, namespace: prod }
automountServiceAccountToken: false
---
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
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: tenants, namespace: prod }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: tenants }
  minReplicas: 2
  maxReplicas: 20
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } }
  # Every change moves keys to cold caches, which costs CPU. The windows keep the autoscaler from
  # taking that for more load.
  behavior:
    scaleUp: { stabilizationWindowSeconds: 60 }
    scaleDown:
      stabilizationWindowSeconds: 300
      policies: [{ type: Pods, value: 1, periodSeconds: 60 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: tenants, namespace: prod }
spec:
  # `replicas` is left to the autoscaler, so that applying this file again does not reset it.
  minReadySeconds: 10
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 25% }
  selector:
    matchLabels: { app: tenants }
  template:
    metadata:
      labels: { app: tenants }
    spec:
      serviceAccountName: tenants
      # The ranges leave first, then the port drains, and then the service stops.
      # That usually takes seconds. A service that starts slowly needs more, because the other pods
      # restart theirs in turn. Keep this equal to --stop-timeout plus the preStop pause below.
      terminationGracePeriodSeconds: 185
      # Otherwise the Service named cadastre would set CADASTRE_* variables.
      enableServiceLinks: false
      # This makes the pod's pause process PID 1, which reaps the workers of a crashed service.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: tenants }
      # Copies Cadastre and its Node.js into the pod, so the service's image needs no change. That
      # image must have glibc and libstdc++, as those based on Debian or Ubuntu do.
      initContainers:
        - name: cadastre
          image: REGISTRY/cadastre:0.8.0
          command: [cp, -Rf, /app, /usr/local/bin/node, /opt/cadastre]
          resources:
            requests: { cpu: 100m, memory: 64Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: cadastre, mountPath: /opt/cadastre }
      containers:
        - name: service
          image: REGISTRY/tenants:1.0.0
          command: [/opt/cadastre/node, /opt/cadastre/app/src/cli/cadastre.cjs]
          args:
            - sidecar
            - $(POD_NAME)
            - --endpoints=cadastre.prod.svc.cluster.local:7400
            - --keyspace=tenants
            - --key-path=/tenants/:key
            # This suits any write-through cache. With lazy (it loads a key at the key's first
            # request) or keep (it caches nothing), the service is restarted less often.
            - --memory=preloaded
            - --health-path=/healthz
            - --stop-timeout=180s
            # With IPv6, write [::] and [$(POD_IP)].
            - --listen=0.0.0.0:8443
            - --advertise=$(POD_IP):8443
            - --http=0.0.0.0:8444
            - --data-dir=/var/lib/cadastre/node
            - --listen-tls=required
            - --tls-ca=/etc/cadastre/tls/ca.crt
            - --tls-cert=/etc/cadastre/tls/tls.crt
            - --tls-key=/etc/cadastre/tls/tls.key
            - --token-file=/var/run/secrets/cadastre/token
            - --output=json
            - --
            # The service's command. It must listen on 127.0.0.1:$PORT, and on no other address.
            - python3
            - app.py
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
          ports:
            - { name: https, containerPort: 8443 }
            - { name: probes, containerPort: 8444 }
          startupProbe:
            httpGet: { scheme: HTTPS, port: probes, path: /livez }
            periodSeconds: 1
            failureThreshold: 120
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
              exec: { command: [/opt/cadastre/node, -e, "setTimeout(() => {}, 5000)"] }
          # For the sidecar and the service together. The autoscaler measures against this request.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: cadastre, mountPath: /opt/cadastre, readOnly: true }
            - { name: data, mountPath: /var/lib/cadastre }
            - { name: tmp, mountPath: /tmp }
            - { name: tls, mountPath: /etc/cadastre/tls, readOnly: true }
            - { name: token, mountPath: /var/run/secrets/cadastre, readOnly: true }
      volumes:
        - { name: cadastre, emptyDir: {} }
        # It outlasts a restart of the container, so the node keeps its identity.
        - { name: data, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        - { name: tls, secret: { secretName: tenants-tls, defaultMode: 0440 } }
        # The kubelet replaces the token before it expires. Only Cadastre accepts its audience.
        - name: token
          projected:
            sources:
              - serviceAccountToken: { audience: cadastre, expirationSeconds: 3600, path: token }
