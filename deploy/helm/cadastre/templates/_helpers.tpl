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

{{/* The value that extraEnv gives a variable. Takes a list of the root context and the name. */}}
{{- define "cadastre.variable" -}}
{{- range (first .).Values.extraEnv -}}
  {{- if eq (toString .name) (last $) }}{{ get . "value" | toString | trim | lower }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* "true" if the servers admit callers without TLS. It fails if nobody has consented to that. */}}
{{- define "cadastre.isOpen" -}}
{{- $tls := get (.Values.config | default dict) "tls" | default dict -}}
{{- $mode := include "cadastre.variable" (list . "CADASTRE_TLS_MODE") | default (get $tls "mode" | toString | lower) -}}
{{- if or (not .Values.tls.enabled) (has $mode (list "accept" "prefer")) -}}
  {{- $variable := include "cadastre.variable" (list . "CADASTRE_INSECURE") -}}
  {{- if not (or .Values.insecure (has $variable (list "1" "true" "yes" "on"))) -}}
    {{- $cause := ternary (print "tls.mode is " $mode) "tls.enabled is false" .Values.tls.enabled -}}
    {{- fail (print $cause ", so anybody who reaches the pods could read or delete all data; require TLS (docs/operate/secure.md), or on a network that you trust, add --set insecure=true") -}}
  {{- end -}}
true
{{- end -}}
{{- end -}}
