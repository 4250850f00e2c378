// Package setuprecord is the format in which a cluster remembers what the setup of a server declares, and the server could
// not make true. A record is an empty object in protocol.GatewayBucket, so it needs no feature level, and outlasts
// elections. The server keeps its own record current, and metaservers report the records as findings.
package setuprecord

import (
	"encoding/json"

	"github.com/ashlar/ashlar/protocol"
)

// Prefix and the name of a machine are the name of its record. The user metadata Key has the content.
const Prefix, Key = "setup/", "differences1"

// Difference is one setting that is not as declared. No field has a secret.
type Difference struct {
	// Subject names the setting, such as "key app secret".
	Subject string `json:"subject"`
	What    string `json:"what"`
	// Reason says why the change was refused, and how to make it on purpose. It may be empty.
	Reason string `json:"reason,omitempty"`
}

// Encode returns the content of a record, or "" if nothing differs. One last entry stands for all that do not fit.
func Encode(all []Difference) string {
	if len(all) == 0 {
		return ""
	}
	rest := Difference{Subject: "other settings", What: "there are more differences, which the server has logged at its start"}
	var kept []Difference
	for _, d := range all {
		if len(Key)+len(format(append(kept, d, rest))) <= protocol.MaxUserMetadata {
			kept = append(kept, d)
		}
	}
	if len(kept) < len(all) {
		kept = append(kept, rest)
	}
	return format(kept)
}

func format(all []Difference) string {
	content, _ := json.Marshal(all) // Strings cannot fail.
	return string(content)
}

// Decode returns nothing for a content that Encode has not written.
func Decode(content string) (all []Difference) {
	if json.Unmarshal([]byte(content), &all) != nil {
		return nil
	}
	return all
}
