# The list is not in the pods' template, so that a change of replicas restarts no pod. A server needs it only when it starts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ashlar.name" . }}
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
data:
  peers: {{ include "ashlar.peers" . | quote }}
