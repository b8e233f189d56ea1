{{- $name := include "highwater.name" . }}
{{- $service := .Values.service | default dict }}
{{- if ne ($service.type | default "ClusterIP") "ClusterIP" }}
  {{- fail "service.type: exposing the bootstrap Service is not enough, because a client outside Kubernetes has to reach each broker individually, so set external.type instead" }}
{{- end }}
{{- range list (include "highwater.bootstrapName" .) (include "highwater.objectName" .) | uniq }}
# Where clients begin.
apiVersion: v1
kind: Service
metadata:
  {{- include "highwater.metadata" (dict "root" $ "name" . "annotations" $service.annotations) | nindent 2 }}
spec:
  selector: {{- include "highwater.selector" $ | nindent 4 }}
  ports:
    - {name: tcp-client, port: {{ $service.port | default 9092 }}, targetPort: client}
    {{- if ($.Values.schemaRegistry).enabled }}
    - {name: tcp-registry, port: 8081, targetPort: registry}
    {{- end }}
---
{{- end }}
# The name of each pod. The others have to reach a pod before it can become ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "highwater.metadata" (dict "root" . "name" (print $name "-nodes")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "highwater.selector" . | nindent 4 }}
  ports:
    - {name: tcp-client, port: 9092, targetPort: client}
    - {name: tcp-controller, port: 9093, targetPort: controller}
    - {name: http, port: 9644, targetPort: http}
{{- with .Values.external }}{{ if .type }}
{{- range $id := until (include "highwater.replicas" $ | int) }}
---
apiVersion: v1
kind: Service
metadata:
  {{- $annotations := $.Values.external.annotations | default dict | toJson | replace "{id}" (toString $id) | fromJson }}
  {{- include "highwater.metadata" (dict "root" $ "name" (printf "%s-%d-external" $name $id) "annotations" $annotations) | nindent 2 }}
spec:
  type: {{ $.Values.external.type }}
  # A broker that is still catching up may already lead other partitions.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    - name: tcp-external
      port: 9094
      targetPort: external
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ add $.Values.external.firstNodePort $id }}
      {{- end }}
{{- end }}
{{- end }}{{ end }}
