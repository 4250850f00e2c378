package bucket

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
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

// readReplaced reads the rules that a change replaces. The function that it returns names those that the change lacks.
func readReplaced(ctx context.Context, a *app.App, c *client.Client, bucket string, change client.BucketChange) (noteDropped func()) {
	before := make([][]string, len(ruleLists))
	changed := client.Bucket{Settings: change.Settings}
	for i, l := range ruleLists {
		if _, isReplaced := changed.Setting(l.kind); isReplaced {
			b, _ := c.Bucket(ctx, bucket, client.WithSettings(l.kind)) // The change itself reports an error.
			before[i] = listJSONRules(b, l.kind, l.member)
		}
	}
	return func() {
		for i, l := range ruleLists {
			cmdutil.NoteDropped(a, l.noun, before[i], listJSONRules(changed, l.kind, l.member))
		}
	}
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
