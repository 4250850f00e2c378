package miniopolicy

import (
	"encoding/json"
	"fmt"
	"strings"
)

// ImportBucketPolicy sets the Id of a bucket policy to Imported. Every kind of copy keeps it, and every release accepts it.
// It also limits each Deny for everybody to anonymous requests, the only ones for which MinIO reads it. Such a Deny would
// otherwise lock out the users, and the import itself.
func ImportBucketPolicy(text []byte) (imported []byte, limitsDeny bool, err error) {
	var policy map[string]any
	if err := json.Unmarshal(text, &policy); err != nil || policy == nil {
		return text, false, err
	}
	delete(policy, "ID") // MinIO's spelling
	policy["Id"] = Imported
	statements, _ := policy["Statement"].([]any)
	for _, one := range statements {
		s, _ := one.(map[string]any)
		namesType := strings.Contains(strings.ToLower(fmt.Sprint(s["Condition"])), "aws:principaltype")
		if s["Effect"] == deny && strings.Contains(fmt.Sprint(s["Principal"]), "*") && !namesType {
			ensureObject(ensureObject(s, "Condition"), "StringEquals")["aws:PrincipalType"] = "Anonymous"
			limitsDeny = true
		}
	}
	imported, err = json.Marshal(policy)
	return imported, limitsDeny, err
}

func ensureObject(parent map[string]any, name string) map[string]any {
	child, found := parent[name].(map[string]any)
	if !found {
		child = map[string]any{}
		parent[name] = child
	}
	return child
}
