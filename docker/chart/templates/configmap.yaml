# One file for each pod, since all pods of a StatefulSet have the same template.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "highwater.labels" . | nindent 4 }}
data:
  {{- range $id := until (int .Values.replicas) }}
  {{ $id }}.properties: | {{- include "highwater.properties" (list $ $id) | trim | nindent 4 }}
  {{- end }}
