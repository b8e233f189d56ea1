{{/* The cluster's name: that of the StatefulSet, and so of the pods and volumes. It also goes into the selector and the
cluster id, so it must depend on nothing but the release's name and the two overrides. */}}
{{- define "highwater.name" -}}
{{- $name := .Release.Name }}
{{- with .Values.nameOverride }}{{ if not (contains . $name) }}{{ $name = printf "%s-%s" $name . }}{{ end }}{{ end }}
{{- $name = .Values.fullnameOverride | default $name }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,48}[a-z0-9])?$" $name) }}
  {{- fail (printf "the name %q is used in the names of Services, so it has to begin with a letter, and consist of at most 50 lowercase letters, digits and hyphens, with no hyphen at the end. Set fullnameOverride to use a different name." $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{/* The Service that clients are told. In a dependency it is RELEASE-ALIAS, as a parent chart expects. */}}
{{- define "highwater.bootstrapName" -}}
{{- if and (contains "/charts/" .Template.BasePath) (not .Values.nameOverride) (not .Values.fullnameOverride) }}
  {{- printf "%s-%s" .Release.Name .Chart.Name | lower | replace "_" "-" | trunc 63 | trimSuffix "-" }}
{{- else }}
  {{- include "highwater.name" . }}
{{- end }}
{{- end }}

{{/* The name of the objects that hold no data. It is the cluster's, unless a parent chart is likely to use that itself:
those of `helm create` do if the release's name contains theirs. A parent that is named after this chart only wraps it,
and a release that is installed keeps what it has. */}}
{{- define "highwater.objectName" -}}
{{- $name := include "highwater.name" . }}
{{- $other := include "highwater.bootstrapName" . }}
{{- $isTaken := false }}
{{- range splitList "/charts/" .Template.BasePath | initial }}
  {{- if and (contains . $name) (not (regexMatch "kafka|highwater" .)) (ne . $.Chart.Name) }}{{ $isTaken = true }}{{ end }}
{{- end }}
{{- if ne $name $other }}
  {{- range include "highwater.installed" . | fromJson | dig "spec" "template" "spec" "volumes" list }}
    {{- if eq .name "config" }}{{ $isTaken = ne (dig "configMap" "name" "" .) $name }}{{ end }}
  {{- end }}
{{- end }}
{{- ternary $other $name $isTaken }}
{{- end }}

{{- define "highwater.selector" -}}
app.kubernetes.io/name: highwater
app.kubernetes.io/instance: {{ include "highwater.name" . | quote }}
{{- end }}

{{/* Takes the root context and more labels. */}}
{{- define "highwater.labels" -}}
{{- $root := index . 0 }}
{{- $labels := include "highwater.selector" $root | fromYaml | merge (dict "app.kubernetes.io/managed-by" $root.Release.Service) }}
{{- mergeOverwrite $labels ($root.Values.commonLabels | default dict) (index . 1 | default dict) | toYaml }}
{{- end }}

{{- define "highwater.podLabels" -}}
{{- $labels := include "highwater.labels" (list . .Values.podLabels) }}
{{- range $key, $value := include "highwater.selector" . | fromYaml }}
  {{- if ne (get (fromYaml $labels) $key) $value }}
    {{- fail (printf "podLabels and commonLabels cannot change the label %s, because the chart's selectors use it to find the pods" $key) }}
  {{- end }}
{{- end }}
{{- $labels }}
{{- end }}

{{/* Takes a dict with the context as `root`, and optionally a `name`, `labels` and `annotations`. */}}
{{- define "highwater.metadata" -}}
name: {{ .name | default (include "highwater.objectName" .root) | quote }}
labels: {{- include "highwater.labels" (list .root .labels) | nindent 2 }}
{{- with mergeOverwrite dict (.root.Values.commonAnnotations | default dict) (.annotations | default dict) }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* What follows a pod's name in its address. */}}
{{- define "highwater.domain" -}}
{{ include "highwater.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* 16 bytes in base64, of which the last character has only two bits. It is computed and not looked up, because
`helm template` cannot look anything up. */}}
{{- define "highwater.clusterId" -}}
{{ .Values.clusterId | default (printf "%sA" (printf "%s/%s" .Release.Namespace (include "highwater.name" .) | sha256sum | trunc 21)) }}
{{- end }}
