{{/* Upgrades that would stop the cluster, and that Kubernetes would carry out. */}}

{{- define "highwater.refuseToLoseTheQuorum" -}}
{{- if gt (include "highwater.installedVoters" . | int) (include "highwater.voters" . | int) }}
  {{- fail "replicas: cannot scale down to one broker, because the controller quorum would be lost: this cluster has three controllers, and one of them alone is no majority. For a single broker, uninstall the release and delete its volumes, or install under another name." }}
{{- end }}
{{- end }}

{{/* A rolling update goes from the highest id down, and waits only for the pods that it has passed. So it stops a
working pod even though one with a lower id is down. Takes the root context and the checksum of the new pods. */}}
{{- define "highwater.refuseToStopASecondPod" -}}
{{- $root := index . 0 }}{{ $name := include "highwater.name" $root }}
{{- $installed := include "highwater.installed" $root | fromJson }}
{{- if ne (dig "metadata" "annotations" "checksum/pods" "" $installed) (index . 1) }}
  {{- $down := list }}
  {{- range $id := min (dig "spec" "replicas" 0 $installed) (include "highwater.replicas" $root) | int | until }}
    {{- $pod := include "highwater.installedPod" (list $root $id) | fromJson }}
    {{- $isReady := false }}
    {{- range dig "status" "conditions" list $pod }}{{ if eq .type "Ready" }}{{ $isReady = eq .status "True" }}{{ end }}{{ end }}
    {{- if or (not $isReady) (dig "metadata" "deletionTimestamp" "" $pod) }}
      {{- $down = append $down (printf "%s-%d" $name $id) }}
    {{- else if $down }}
      {{- fail (printf "this upgrade would stop %s-%d while %s is not ready. Two brokers would then be down at once. Try again when all pods are ready. If the unready pod needs this upgrade to recover, add --set updateStrategy.type=OnDelete and then delete that pod. See docs/kubernetes.md#updates" $name $id (first $down)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
