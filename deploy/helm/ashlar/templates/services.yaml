apiVersion: v1
kind: Service
metadata:
  name: {{ include "ashlar.name" . }}
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
  {{- with .Values.s3.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.s3.service.type }}
  selector:
    {{- include "ashlar.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: {{ .Values.s3.service.port }}, targetPort: s3}
    {{- if (.Values.websites).enabled }}
    - {name: websites, port: 8080, targetPort: websites}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ashlar.name" . }}-pods
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Pods must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "ashlar.selector" . | nindent 4 }}
  ports:
    - {name: peers, port: 7470, targetPort: peers}
