package importrecord

import (
	"encoding/json"
	"strings"
)

// ClosedPolicy begins the Id of the policy with which the import of an export closes a bucket to all but operators.
const ClosedPolicy = "closed by ashlar import: "

// ClosedBy reports whether a bucket policy is that of an import, and returns the import's description.
func ClosedBy(policy []byte) (description string, isClosed bool) {
	var parsed struct{ ID string }
	_ = json.Unmarshal(policy, &parsed) // A bucket without a policy has no id.
	return strings.CutPrefix(parsed.ID, ClosedPolicy)
}
