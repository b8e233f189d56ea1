# One file for each pod, since all pods of a StatefulSet have the same template.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "highwater.metadata" (dict "root" .) | nindent 2 }}
data:
  {{- range $id := until (include "highwater.replicas" . | int) }}
  {{ $id }}.properties: | {{- include "highwater.properties" (list $ $id) | trim | nindent 4 }}
  {{- end }}
