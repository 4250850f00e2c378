package overview

import (
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/health/advice"
)

// pages lists the commands whose work a page does too. The word NAME stands for one argument.
var pages = []struct{ command, text, path string }{
	{"key revoke NAME", "Open the key", "/keys/view?id=NAME"},
	{"key rotate NAME", "Open the key", "/keys/view?id=NAME"},
	{"node remove NAME", "Open the node", "/cluster/nodes/NAME"},
	{"disk list", "Show the disks", "/cluster"},
	{"layout plan", "Show the plan", "/cluster/plan"},
	{"token create --machine", "Add a machine", "/cluster/add"},
	{"limit list", "Show the quotas", "/load/quotas"},
	{"provider list", "Show the providers", "/providers"},
	{"snapshot list NAME", "Show the snapshots", "/buckets/NAME/snapshots"},
	{"snapshot create NAME", "Show the snapshots", "/buckets/NAME/snapshots"},
	{"du NAME", "Show the usage", "/buckets/NAME/settings"},
	{"audit --kind NAME", "Open the audit log", "/audit?kind=NAME"},
}

// FindPage returns a link to the page that does what the command of a step does, or nil.
func (view) FindPage(s advice.Step) *web.Link {
	args := s.Args()
	for _, p := range pages {
		words, path := strings.Fields(p.command), p.path
		if at := slices.Index(words, "NAME"); at >= 0 && at < len(args) {
			words[at], path = args[at], strings.Replace(path, "NAME", url.QueryEscape(args[at]), 1)
		}
		if slices.Equal(words, args) {
			return &web.Link{Text: p.text, URL: path}
		}
	}
	return nil
}
