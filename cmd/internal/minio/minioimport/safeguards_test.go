package minioimport

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

func parsePairs(text string) map[string]string {
	values := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	return values
}

func TestSafeguardsFollowSettingsAndVariables(t *testing.T) {
	for _, c := range []struct{ subsystem, target, stored, variables, want string }{
		{"api", "_", "root_access=on cors_allow_origin=*", "", ""},
		{"api", "_", "root_access=off", "", "api root_access"},
		{"api", "_", "root_access=off", "MINIO_API_ROOT_ACCESS=on", ""},
		{"api", "_", "root_access=on", "MINIO_API_ROOT_ACCESS=off", "api root_access"},
		{"api", "_", "cors_allow_origin=https://a.test", "", "https://a.test"},
		{"api", "_", "cors_allow_origin=https://a.test", "MINIO_API_CORS_ALLOW_ORIGIN=*", ""},
		{"api", "_", "", "MINIO_POLICY_PLUGIN_URL=x", "policy_plugin"},
		{"policy_opa", "_", "url=x", "", "policy_opa"},
		{"identity_ldap", "_", "enable= server_addr=x", "", "identity_ldap"},
		{"identity_ldap", "_", "enable=off server_addr=x", "", ""},
		{"audit_webhook", "one", "enable=on endpoint=x", "", "audit_webhook"},
		{"audit_webhook", "one", "enable=on endpoint=x", "MINIO_AUDIT_WEBHOOK_ENABLE_one=off", ""},
		{"credentials", "_", "secret_key=hush", "", "credentials"},
		{"credentials", "_", "secret_key=hush", "MINIO_SECRET_KEY_FILE=x", ""},
	} {
		found := serverSettings{miniofolder.ServerConfig{c.subsystem: {c.target: parsePairs(c.stored)}}, parsePairs(c.variables)}.findSafeguards()
		got := found.CORSOrigins
		for _, s := range found.List {
			got += s.Setting
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
