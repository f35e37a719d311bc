{{/* Short enough for the suffixes that pods, services and revision labels get. */}}
{{- define "cadastre.name" -}}
{{- $name := ternary .Release.Name (printf "%s-cadastre" .Release.Name) (contains "cadastre" .Release.Name) -}}
{{- $name | replace "." "-" | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "cadastre.selector" -}}
app.kubernetes.io/name: cadastre
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "cadastre.labels" -}}
{{ include "cadastre.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "cadastre.replicas" -}}
{{- ternary .Values.initialServers .Values.replicas (kindIs "invalid" .Values.replicas) -}}
{{- end -}}

{{- define "cadastre.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "cadastre.secret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "cadastre.name" .)) }}
{{- end -}}

{{/* These two take a list of the root context and a pod's ordinal. */}}
{{- define "cadastre.host" -}}
{{- $name := include "cadastre.name" (first .) -}}
{{ $name }}-{{ last . }}.{{ $name }}-peers.{{ include "cadastre.domain" (first .) }}
{{- end -}}

{{- define "cadastre.serverId" -}}
{{- get (first .).Values.serverIds (toString (last .)) | default (add1 (last .)) | int -}}
{{- end -}}
