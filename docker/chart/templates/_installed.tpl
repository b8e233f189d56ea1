{{/* What Kubernetes has of this cluster at present. Under `helm template` all of it is empty. */}}

{{/* The StatefulSet, as JSON. */}}
{{- define "highwater.installed" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "highwater.name" .) | toJson }}
{{- end }}

{{/* A pod, as JSON. Takes the root context and the broker's id. */}}
{{- define "highwater.installedPod" -}}
{{- $root := index . 0 }}
{{- lookup "v1" "Pod" $root.Release.Namespace (printf "%s-%d" (include "highwater.name" $root) (index . 1)) | toJson }}
{{- end }}

{{/* How many controllers the cluster has, or 0. Its ConfigMap knows that even after a `kubectl scale` to no pods. */}}
{{- define "highwater.installedVoters" -}}
{{ lookup "v1" "ConfigMap" .Release.Namespace (include "highwater.objectName" .) | dig "data" dict | len | min 3 }}
{{- end }}
