{{- if (.Values.drill).schedule }}
{{- with .Values.drill }}
{{- $secret := required "drill.schedule needs drill.secret, a Secret whose key recovery-key is from `ashlar cluster recovery-key`" .secret }}
{{- $args := concat (list "cluster" "drill" "--recovery-key-file=/etc/ashlar/job/recovery-key") (.args | default list) }}
{{ include "ashlar.cronJob" (dict "root" $ "name" "drill" "schedule" .schedule "args" $args "secret" $secret) }}
{{- end }}
{{- end }}
