{{- if eq (toString .Values.enabled) "false" }}
  {{- fail "enabled=false does not disable this chart by itself. It works only if a parent chart names that value as the `condition` of its dependency on this chart." }}
{{- end }}
{{- $name := include "highwater.name" . }}
{{- $strategy := dig "type" "RollingUpdate" (.Values.updateStrategy | default dict) }}
{{- $pod := include "highwater.pod" . }}
{{- $checksum := print $strategy $pod | sha256sum }}
{{- include "highwater.refuseToLoseTheQuorum" . }}
{{- if eq $strategy "RollingUpdate" }}{{ include "highwater.refuseToStopASecondPod" (list . $checksum) }}{{ end }}
{{- $annotations := dict "checksum/pods" $checksum }}
{{- /* `helm template` and Argo CD do not show the notes, but this appears in their diffs. */}}
{{- if and (ne .Values.spread.nodes "ScheduleAnyway") (eq (include "highwater.nodeRule" .) "ScheduleAnyway") (ne (include "highwater.voters" .) "1") }}
  {{- $_ := set $annotations "highwater/warning" "The controllers may share a machine, whose loss would stop the cluster. For production, set spread.nodes=Strict. See docs/kubernetes.md#machines" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "highwater.metadata" (dict "root" . "name" $name "annotations" $annotations) | nindent 2 }}
spec:
  replicas: {{ include "highwater.replicas" . }}
  serviceName: {{ $name }}-nodes
  # No pod of a new cluster is ready before all three controllers run.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ $strategy }}
    {{- /* OnDelete is refused beside this field, and a server-side apply removes only what it has set. */}}
    rollingUpdate: {{ eq $strategy "OnDelete" | ternary "null" "{partition: 0}" }}
  selector:
    matchLabels: {{- include "highwater.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
