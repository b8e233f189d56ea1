{{/* The rule for machines that applies. It differs from spread.nodes in two cases:
- DoNotSchedule does not begin to bind an installed cluster before its controllers are apart, since their volumes may hold
  them where they are.
- Auto is ScheduleAnyway, because every binding rule leaves a pod Pending on some small cluster. But a cluster that has a
  binding rule keeps it, unless its controllers share a machine anyway. */}}
{{- define "highwater.nodeRule" -}}
{{- $rule := .Values.spread.nodes }}
{{- $installed := include "highwater.installed" . | fromJson }}
{{- /* A constraint with Honor, as up to 0.1.14, lets the controllers move together during a drain. */}}
{{- $hasConstraint := false }}{{ $isBound := false }}
{{- range dig "spec" "template" "spec" "topologySpreadConstraints" list $installed }}
  {{- if and (eq .topologyKey "kubernetes.io/hostname") (eq .whenUnsatisfiable "DoNotSchedule") }}
    {{- $hasConstraint = true }}{{ $isBound = eq (toString .nodeTaintsPolicy) "Ignore" }}
  {{- end }}
{{- end }}
{{- $voters := include "highwater.voters" . | int }}
{{- $machines := list }}
{{- range until (empty $installed | ternary 0 $voters) }}
  {{- $machines = include "highwater.installedPod" (list $ .) | fromJson | dig "spec" "nodeName" "" | append $machines | compact }}
{{- end }}
{{- $mayBind := or $isBound (eq (uniq $machines | len) $voters) }}
{{- if eq $rule "Auto" }}
  {{- $hasThree := eq (include "highwater.installedVoters" .) "3" }}
  {{- $isShared := lt (uniq $machines | len) (len $machines) }}
  {{- $rule = and $hasConstraint $mayBind $hasThree (not $isShared) | ternary "DoNotSchedule" "ScheduleAnyway" }}
{{- else if and (eq $rule "DoNotSchedule") $installed (not $mayBind) }}
  {{- $rule = "ScheduleAnyway" }}
{{- end }}
{{- $rule }}
{{- end }}

{{/* The fields of a pod that keep it apart from the others. */}}
{{- define "highwater.placement" -}}
{{- $rule := include "highwater.nodeRule" . }}
{{- $machine := "kubernetes.io/hostname" }}
{{- $all := dict "matchLabels" (include "highwater.selector" . | fromYaml) }}
{{- $firstThree := dict "key" "apps.kubernetes.io/pod-index" "operator" "In" "values" (list "0" "1" "2") }}
{{- $voters := merge (dict "matchExpressions" (list $firstThree)) $all }}

{{- $constraints := .Values.topologySpreadConstraints | default list }}
{{- $given := list }}
{{- range $constraints }}{{ $given = append $given (list .topologyKey .whenUnsatisfiable) }}{{ end }}
{{- if not (has (list "topology.kubernetes.io/zone" .Values.spread.zones) $given) }}
  {{- $constraints = append $constraints (dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1
    "whenUnsatisfiable" .Values.spread.zones "nodeTaintsPolicy" "Honor" "labelSelector" $all) }}
{{- end }}
{{- if and (ne .Values.spread.nodes "ScheduleAnyway") (has (list $machine "DoNotSchedule") $given) }}
  {{- fail "topologySpreadConstraints: a pod can have only one DoNotSchedule constraint for kubernetes.io/hostname, and the chart may set one to keep the controllers on separate machines. To use your own constraint instead, set spread.nodes=ScheduleAnyway." }}
{{- end }}

{{- $avoided := list $all }}
{{- if eq $rule "ScheduleAnyway" }}
  {{- $avoided = append $avoided $voters }}
{{- else }}
  {{- /* All pods have one template, so a required anti-affinity would keep the other brokers off these machines too. With
  Ignore, a drained machine still counts as the place of the controller that has left it. */}}
  {{- $apart := dict "topologyKey" $machine "maxSkew" 1 "whenUnsatisfiable" "DoNotSchedule" "nodeTaintsPolicy" "Ignore" "labelSelector" $voters }}
  {{- if eq $rule "Strict" }}{{ $apart = set $apart "minDomains" 3 }}{{ end }}
  {{- $constraints = prepend $constraints $apart }}
{{- end }}

{{- /* Not a constraint with ScheduleAnyway: beside the one for zones, it would count for nothing on nodes without a zone. */}}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $preferred := $anti.preferredDuringSchedulingIgnoredDuringExecution | default list }}
{{- range $avoided }}
  {{- $preferred = append $preferred (dict "weight" 50 "podAffinityTerm" (dict "topologyKey" $machine "labelSelector" .)) }}
{{- end }}
{{- $affinity = set $anti "preferredDuringSchedulingIgnoredDuringExecution" $preferred | set $affinity "podAntiAffinity" }}
{{- dict "affinity" $affinity "topologySpreadConstraints" $constraints | toYaml }}
{{- end }}
