package apply

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ruleLists are the settings that `bucket set` replaces as a whole, with the member of their JSON that has the rules.
var ruleLists = []struct {
	kind         pb.SettingKind
	member, noun string
}{
	{pb.SettingKind_SETTING_KIND_POLICY, "Statement", "policy statement"},
	{pb.SettingKind_SETTING_KIND_WEBSITE, "RoutingRules", "routing rule"},
}

// ReplacedRules is a list of rules before and after a change, each in one line.
type ReplacedRules struct {
	Noun          string
	Before, After []string
}

// ReadReplaced reads the lists of rules that a change is about to replace.
func ReadReplaced(ctx context.Context, c *client.Client, bucket string, change client.BucketChange) (lists []ReplacedRules) {
	changed := client.Bucket{Settings: change.Settings}
	for _, l := range ruleLists {
		if _, isReplaced := changed.Setting(l.kind); isReplaced {
			b, _ := c.Bucket(ctx, bucket, client.WithSettings(l.kind)) // The change itself reports an error.
			lists = append(lists, ReplacedRules{l.noun, listJSONRules(b, l.kind, l.member), listJSONRules(changed, l.kind, l.member)})
		}
	}
	return lists
}

// listJSONRules returns each rule in one line, which does not depend on its formatting.
func listJSONRules(b client.Bucket, kind pb.SettingKind, member string) (lines []string) {
	setting, _ := b.Setting(kind)
	var document map[string]any
	if json.Unmarshal([]byte(strings.TrimPrefix(string(setting.Value), "\uFEFF")), &document) != nil || document[member] == nil {
		return nil
	}
	rules, isList := document[member].([]any)
	if !isList {
		rules = []any{document[member]}
	}
	for _, rule := range rules {
		line, _ := json.Marshal(rule) // It was JSON before.
		lines = append(lines, string(line))
	}
	return lines
}
