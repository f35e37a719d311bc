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
{{ include "cadastre.text" (list "tls.secretName" .Values.tls.secretName) | default (printf "%s-tls" (include "cadastre.name" .)) }}
{{- end -}}

{{/* These two take a list of the root context and a pod's ordinal. */}}
{{- define "cadastre.host" -}}
{{- $name := include "cadastre.name" (first .) -}}
{{ $name }}-{{ last . }}.{{ $name }}-peers.{{ include "cadastre.domain" (first .) }}
{{- end -}}

{{- define "cadastre.serverId" -}}
{{- get (first .).Values.serverIds (toString (last .)) | default (add1 (last .)) | int -}}
{{- end -}}

{{/*
Takes a list of a value's name and the value, and gives it as text. Helm reads every number in a
values file as a float, which prints as 2.0261228e+07. The text of a fraction or a very long number
cannot be restored: 1.10 has become 1.1. A tag such as 0.2 is accepted all the same, because
released charts accept it.
*/}}
{{- define "cadastre.text" -}}
{{- $value := last . -}}
{{- if kindIs "float64" $value -}}
  {{- $fraction := ternary "([.][0-9]+)?" "" (eq (first .) "image.tag") -}}
  {{- if not (regexMatch (print "^-?[0-9]{1,15}" $fraction "$") (toJson $value)) -}}
    {{- fail (printf "%s was read as the number %v; put it in quotes" (first .) $value) -}}
  {{- end -}}
  {{- toJson $value -}}
{{- else if not (kindIs "invalid" $value) -}}
  {{- $value -}}
{{- end -}}
{{- end -}}

{{/* The same for each value of a map, as JSON. Nested values and nulls stay as they are. */}}
{{- define "cadastre.texts" -}}
{{- $texts := dict -}}
{{- range $key, $value := last . -}}
  {{- if has (kindOf $value) (list "float64" "int64" "bool") -}}
    {{- $value = include "cadastre.text" (list (print (first $) "." $key) $value) -}}
  {{- end -}}
  {{- $_ := set $texts $key $value -}}
{{- end -}}
{{- toJson $texts -}}
{{- end -}}
