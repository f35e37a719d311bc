{{/*
"true" in the one upgrade that may run while a server is down. The value names a revision, because
Helm carries values over to later upgrades, and a plain switch would stay on.
*/}}
{{- define "cadastre.isRepair" -}}
{{- if eq (int (.Values.repairRevision | default -1)) (int .Release.Revision) }}true{{ end -}}
{{- end -}}

{{/*
Fails while a server's pod is missing, not ready or being deleted. Kubernetes would restart the
other pods all the same: a parallel StatefulSet does not wait for pods with lower ordinals, and a
disruption budget does not cover a rollout. Pods that this upgrade adds or removes do not count.
*/}}
{{- define "cadastre.requireAllUp" -}}
{{- $name := include "cadastre.name" . -}}
{{- $down := list -}}
{{- $flags := printf "--set repairRevision=%d" (int .Release.Revision) -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- /* The API server has filled this in. OnDelete forbids it, and only a patch can remove it. */ -}}
  {{- if .spec.updateStrategy.rollingUpdate -}}
    {{- $flags = print $flags " (with Helm 4, also --server-side=false)" -}}
  {{- end -}}
  {{- range $ordinal := until (int (min .spec.replicas (include "cadastre.replicas" $))) -}}
    {{- $podName := printf "%s-%d" $name $ordinal -}}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName -}}
    {{- $isReady := false -}}
    {{- range dig "status" "conditions" list $pod -}}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end -}}
    {{- end -}}
    {{- if or (not $isReady) (dig "metadata" "deletionTimestamp" "" $pod) -}}
      {{- $down = append $down $podName -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if $down -}}
  {{- $cause := printf "%s %s not ready, so restarting another server could cost the quorum" (join ", " $down) (ternary "is" "are" (eq (len $down) 1)) -}}
  {{- fail (printf "%s; wait until every pod is ready, or if this upgrade is the repair, add %s" $cause $flags) -}}
{{- end -}}
{{- end -}}
