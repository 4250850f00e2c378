{{- if (.Values.export).schedule }}
{{- with .Values.export }}
{{- if eq (empty .url) (empty .claim) }}
{{- fail "export.schedule needs one target: set either export.url or export.claim" }}
{{- end }}
{{- $args := list "export" "/export" }}
{{- $env := list }}
{{- if .url }}
{{- $secret := required "export.url needs export.secret, a Secret with access-key and secret-key" .secret }}
{{- $args = list "export" .url "--from-env" }}
{{- range $variable, $key := dict "AWS_ACCESS_KEY_ID" "access-key" "AWS_SECRET_ACCESS_KEY" "secret-key" }}
{{- $env = append $env (dict "name" $variable "valueFrom" (dict "secretKeyRef" (dict "name" $secret "key" $key))) }}
{{- end }}
{{- end }}
{{- $args = concat $args (.args | default list) }}
{{ include "ashlar.cronJob" (dict "root" $ "name" "export" "schedule" .schedule "args" $args "env" $env "secret" .secret "claim" .claim) }}
{{- end }}
{{- end }}
