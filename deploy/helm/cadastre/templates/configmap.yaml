{{- $name := include "cadastre.name" . }}
{{- $initial := int .Values.initialServers }}
{{- $clusterId := .Values.clusterId | default (printf "%s/%s" .Release.Namespace $name | sha256sum | trunc 32) }}
{{- $taken := dict -}}
# One configuration file for each pod, which finds its own by its name.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "cadastre.labels" . | nindent 4 }}
data:
{{- range $pod := until (int (include "cadastre.replicas" .)) }}
  {{- $id := int (include "cadastre.serverId" (list $ $pod)) }}
  {{- $joins := gt $id $initial }}
  {{- if or (hasKey $taken (toString $id)) (and (not $joins) (ne $id (int (add1 $pod)))) }}
    {{- fail (printf "serverIds: pod %d cannot be server %d; give it an id that was never used" $pod $id) }}
  {{- end }}
  {{- $_ := set $taken (toString $id) true }}
  {{- /* An initial server lists the initial servers. One that joins lists the present ones. */}}
  {{- $servers := list }}
  {{- range $other := until (ternary (int (include "cadastre.replicas" $)) $initial $joins) }}
    {{- $host := include "cadastre.host" (list $ $other) }}
    {{- $otherId := ternary (int (include "cadastre.serverId" (list $ $other))) (add1 $other) $joins }}
    {{- $servers = append $servers (dict "id" $otherId "grpc" (print $host ":7400") "peer" (print $host ":7401") "http" (print $host ":7402")) }}
  {{- end }}
  {{- $config := dict
    "server" (dict "id" $id "dataDir" "/var/lib/cadastre/data")
    "listen" (dict "grpc" "0.0.0.0:7400" "peer" "0.0.0.0:7401" "http" "0.0.0.0:7402")
    "cluster" (dict "name" $name "id" $clusterId "servers" $servers "join" $joins) }}
  {{- if $.Values.tls.enabled }}
    {{- $own := printf "/etc/cadastre/tls/server-%d" $id }}
    {{- $_ := set $config "tls" (dict "ca" "/etc/cadastre/tls/ca.pem" "cert" (print $own ".pem") "key" (print $own "-key.pem")) }}
  {{- end }}
  {{- $config = mergeOverwrite $config (omit (deepCopy $.Values.config) "maxClusterVersion") }}
  {{- /* Without TLS the HTTP port checks host names, so it is told those of its Service and pod. */}}
  {{- if include "cadastre.isOpen" $ }}
    {{- $hosts := get (get $config "http" | default dict) "allowedHosts" | default list }}
    {{- if kindIs "string" $hosts }}{{ $hosts = splitList "," (nospace $hosts) }}{{ end }}
    {{- range list "" (print "." $.Release.Namespace) (print "." $.Release.Namespace ".svc") (print "." (include "cadastre.domain" $)) }}
      {{- $hosts = concat $hosts (list (print $name "-peers" .) (printf "%s-%d.%s-peers%s" $name $pod $name .)) }}
    {{- end }}
    {{- $config = mergeOverwrite $config (dict "http" (dict "allowedHosts" $hosts)) }}
  {{- end }}
  {{ $name }}-{{ $pod }}.yaml: |
    {{- toYaml $config | nindent 4 }}
{{- end }}
