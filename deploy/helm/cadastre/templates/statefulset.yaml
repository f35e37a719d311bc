{{- $name := include "cadastre.name" . }}
{{- if not (include "cadastre.isRepair" .) }}{{ include "cadastre.requireAllUp" . }}{{ end }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "cadastre.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ include "cadastre.replicas" . }}
  # No server is ready without a quorum, so pods must not wait for each other to start.
  podManagementPolicy: Parallel
  {{- if include "cadastre.isRepair" . }}
  # A server is down, so no other may restart. A pod gets the new template when it is deleted.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- else }}
  updateStrategy: {type: RollingUpdate}
  {{- end }}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "cadastre.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cadastre.labels" . | nindent 8 }}
      annotations:
        # New settings restart the servers one by one. Adding or replacing a server restarts no other.
        checksum/config: {{ toYaml .Values.config | sha256sum | quote }}
        {{- with include "cadastre.texts" (list "podAnnotations" .Values.podAnnotations) | fromJson }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      {{- with include "cadastre.text" (list "priorityClassName" .Values.priorityClassName) }}
      priorityClassName: {{ quote . }}
      {{- end }}
      imagePullSecrets: [{{ range .Values.image.pullSecrets }}{{ include "cadastre.texts" (list "image.pullSecrets" .) }}, {{ end }}]
      nodeSelector: {{ include "cadastre.texts" (list "nodeSelector" .Values.nodeSelector) }}
      {{- $tolerations := list }}
      {{- range .Values.tolerations }}
        {{- $texts := include "cadastre.texts" (list "tolerations" (omit . "tolerationSeconds")) | fromJson }}
        {{- $tolerations = append $tolerations (merge (pick . "tolerationSeconds") $texts) }}
      {{- end }}
      tolerations: {{ toJson $tolerations }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "cadastre.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "cadastre.selector" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "cadastre.selector" . | nindent 14 }}
      containers:
        - name: cadastre
          image: "{{ include "cadastre.text" (list "image.repository" .Values.image.repository) }}:{{ include "cadastre.text" (list "image.tag" .Values.image.tag) | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve, --config, "/etc/cadastre/config/$(POD_NAME).yaml"]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- /* Never in the file, which pods of an older release read too, and would reject. */}}
            {{- with .Values.maxClusterVersion | default (get (.Values.config | default dict) "maxClusterVersion") }}
            - {name: CADASTRE_MAX_CLUSTER_VERSION, value: {{ quote . }}}
            {{- end }}
            {{- if and (include "cadastre.isOpen" .) (not (include "cadastre.variable" (list . "CADASTRE_INSECURE"))) }}
            - {name: CADASTRE_INSECURE, value: "1"}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ include "cadastre.texts" (list "extraEnv" .) }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 7400}
            - {name: peer, containerPort: 7401}
            - {name: http, containerPort: 7402}
          # A server opens its ports after it has verified its data.
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # Liveness does not depend on a quorum: restarts would only delay its return.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/cadastre}
            - {name: config, mountPath: /etc/cadastre/config, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/cadastre/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- if .Values.tls.enabled }}
        - name: tls
          # 0440
          secret: {secretName: {{ include "cadastre.secret" . | quote }}, defaultMode: 288}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with include "cadastre.text" (list "storage.className" .Values.storage.className) }}
        storageClassName: {{ trimAll `"'` . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ include "cadastre.text" (list "storage.size" .Values.storage.size) | quote }}}
