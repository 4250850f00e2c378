package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// room says what the packages in dir and below may import of this module.
type room struct {
	dir string
	// may lists import folders; "x/..." means x and everything below it.
	may []string
}

const program = "cmd/internal/"

func withSDK(more ...string) []string { return append(more, "protocol/...", "client/...") }

func inCLI(more ...string) []string {
	return withSDK(append(more,
		program+"app", program+"setup/apply", program+"setup/bucketsetting", "cmd/ashlar/cli/cmdutil", program+"app/config", program+"app/keyfile",
		program+"app/bandwidth", program+"app/literal", program+"report/query", program+"report", program+"app/terminal", program+"copy/transfer/...",
		program+"app/spill", program+"report/s3client",
	)...)
}

func inConsole(more ...string) []string {
	return withSDK(append(more, program+"console/web", program+"setup/bucketsetting", program+"report")...)
}

// rooms lists the folders of the tree. The innermost match counts.
var rooms = []room{
	// The command. Only cli knows all three products, and only main and the manual know cli.
	// The groups of commands share code only through cmdutil.
	{"cmd/ashlar/cli/cmdutil", inCLI("metaserver/...", program+"copy/export", program+"copy/export/target", program+"server/...", program+"app/spell")},
	{"cmd/ashlar/cli/serve", inCLI("blockserver/...", "metaserver/...", program+"recovery/backup", program+"console/...", program+"minio/miniomode", program+"minio/movein",
		program+"report/movestatus", program+"server/...")},
	{"cmd/ashlar/cli/object", inCLI(program + "copy/prefixjob")},
	{"cmd/ashlar/cli/bucket", inCLI(program+"setup/bucketsetting/website", program+"copy/estimate", program+"copy/prefixjob", program+"copy/export/...", program+"report/foldersize", program+"minio/minioimport", program+"minio/miniomode", program+"minio/movein",
		program+"copy/replicate", program+"server", program+"server/disks")},
	{"cmd/ashlar/cli/access", inCLI(program+"recovery/backup", "metaserver/...", program+"setup/identitysetting", program+"setup/rollout", program+"server/...")},
	{"cmd/ashlar/cli/cluster", inCLI(
		"blockserver/...", "metaserver/...", program+"recovery/backup", program+"recovery/inventory", program+"setup/rollout",
		program+"bench", program+"report/blockmap", program+"recovery/encryptcluster", program+"recovery/drill", program+"recovery/giveup", program+"copy/heal",
		program+"server/diagnosis", program+"server/doctor", program+"server/fleet",
		program+"server/disks", program+"server/ports", program+"server/rebuild", program+"server/repair",
	)},
	{"cmd/ashlar/cli", withSDK(program+"app", "cmd/ashlar/cli/...", program+"app/config", program+"app/spell")},
	{"cmd/ashlar/manual", withSDK(program+"app", "cmd/ashlar/cli")},
	{program + "app", withSDK("metaserver/api/admin", program+"app/config", program+"app/keyfile", program+"app/terminal")},
	{program + "bench", withSDK("metaserver/authority", program+"bench/...", program+"app/keyfile")},
	{program + "copy/export/target", []string{"protocol"}},
	{program + "copy/export/lastrun", withSDK(program + "copy/export/target")},
	{program + "copy/export/restore", withSDK(program+"copy/export", program+"report/query", program+"copy/replicate")},
	{program + "copy/export", withSDK(program+"app/spill", program+"copy/export/lastrun", program+"copy/export/target")},
	{program + "recovery/encryptcluster", withSDK("metaserver", "metaserver/state", program+"app", program+"recovery/backup")},
	{program + "recovery/drill", withSDK(program+"recovery/backup", program+"app", program+"app/spill", program+"recovery/inventory", "metaserver/authority", "metaserver/replica/sealed", "metaserver/state")},
	{program + "copy/estimate", withSDK("blockserver/store/blockfile", "metaserver/state", program+"app/terminal", program+"copy/transfer/...")},
	{program + "recovery/giveup", withSDK(program + "report")},
	{program + "copy/heal", withSDK("blockserver/store/...", program+"copy/export")},
	{program + "copy/replicate", withSDK(program+"app/literal", program+"copy/gains", program+"copy/heal", program+"setup/identitysetting", program+"copy/transfer")},
	{program + "copy/gains", withSDK()},
	{program + "minio/minioimport", withSDK(program+"copy/gains", program+"setup/apply")},
	{program + "minio/miniomode", withSDK(program+"app", program+"report/movestatus", program+"server", program+"server/control", program+"server/machine", program+"setup/apply", program+"app/keyfile", program+"minio/minioimport", program+"minio/movein", program+"server/disks", program+"server/ports")},
	{program + "minio/movein", withSDK("blockserver/durable", "blockserver/store", "metaserver/state/...", program+"minio/minioimport", program+"report/movestatus", program+"server/disks")},
	{program + "report/movestatus", []string{"protocol/pb"}},
	{program + "copy/transfer/localfs", withSDK(program+"app", program+"copy/transfer/filter")},
	{program + "copy/prefixjob", withSDK(program+"app", program+"copy/transfer", program+"copy/transfer/location", program+"report", program+"report/query")},
	{program + "copy/transfer/filter", withSDK()},
	{program + "copy/transfer/location", withSDK()},
	{program + "copy/transfer", withSDK(program+"report", program+"report/query", program+"app", program+"app/terminal", program+"copy/transfer/...")},
	{program + "app/terminal", []string{"protocol"}},

	// The server, and the tools that work on its machine. It knows no flags, and only its top serves the console.
	{
		program + "server/machine",
		withSDK("blockserver/...", "metaserver/...", program+"recovery/backup", program+"setup/apply", program+"recovery/encryptcluster", program+"recovery/giveup",
			program+"server/disks", program+"server/ports", program+"server/repair",
			program+"server/diagnosis", program+"server/lostlines", program+"server/monitor", program+"server/peers",
			program+"server/recovery"),
	},
	{
		program + "server/monitor",
		withSDK("blockserver/durable", "metaserver", "metaserver/replica",
			program+"report/movestatus", program+"server/aside", program+"server/control", program+"server/diagnosis", program+"server/disks", program+"server/ports", program+"server/repair"),
	},
	{
		program + "server/repair",
		withSDK("blockserver/store", "metaserver/...", program+"recovery/backup", program+"recovery/inventory", program+"recovery/lossreport", program+"server/disks", program+"server/ports"),
	},
	{program + "server/disks", withSDK("blockserver/durable", "blockserver/store", "metaserver", "metaserver/credentials", "metaserver/replica", program+"server/ports")},
	{
		program + "server/role",
		withSDK("blockserver", "blockserver/durable", "metaserver", "metaserver/replica", program+"report", program+"server/control",
			program+"server/diagnosis", program+"server/disks", program+"server/monitor", program+"server/notify"),
	},
	{
		program + "server/service",
		withSDK("blockserver/durable", program+"app", program+"app/config", program+"app/terminal", program+"server/control", program+"server/diagnosis",
			program+"server/disks", program+"server/monitor", program+"server/ports", program+"server/role"),
	},
	{
		program + "server/rebuild",
		withSDK("metaserver/replica/sealed", program+"recovery/backup", program+"recovery/inventory", program+"app", program+"recovery/lossreport", program+"server/disks", program+"server/ports"),
	},
	{
		program + "server/doctor",
		withSDK("metaserver/api/findings", program+"app", program+"report", program+"server/control", program+"server/diagnosis",
			program+"server/disks", program+"server/monitor"),
	},
	{
		program + "server/tryout",
		withSDK("blockserver/store", program+"app", program+"app/keyfile", program+"app/spill", program+"console/overview", program+"console/web",
			program+"copy/transfer/...", program+"server/..."),
	},
	{
		program + "server/fleet",
		withSDK(program+"app", program+"recovery/giveup", program+"report", program+"server/control", program+"server/diagnosis",
			program+"server/disks", program+"server/monitor", program+"server/role", "metaserver/api/admin"),
	},
	{program + "server/ports", []string{"protocol"}},
	{program + "server/aside", nil},
	{program + "server/control", []string{"protocol"}},
	{program + "server/diagnosis", withSDK(program+"report/movestatus", program+"server/aside")},
	{program + "server/gateway", withSDK()},
	{program + "server/notify", []string{"protocol", "protocol/pb"}},
	{program + "server/peers", withSDK()},
	{program + "server/systemd", withSDK(program + "server/lostlines")},
	{program + "server/lostlines", nil},
	{
		program + "server/recovery",
		withSDK("metaserver/state", program+"recovery/backup", program+"recovery/inventory", program+"recovery/giveup",
			program+"server/disks", program+"server/ports", program+"server/repair"),
	},
	{program + "server", withSDK(program+"app", program+"app/spill", "blockserver", "metaserver", "metaserver/api/admin", program+"setup/apply", program+"console", program+"console/overview", program+"console/web", program+"recovery/giveup",
		program+"report/movestatus", program+"server/...")},

	// The console. It knows nothing of the server, and its sections meet only in web.
	{program + "console/web", withSDK(program+"setup/bucketsetting", program+"app/literal", program+"report")},
	{program + "console/audit", inConsole()},
	{program + "console/browse", inConsole(program+"report/foldersize", program+"report/query", program+"copy/transfer")},
	{program + "console/bucketsettings", inConsole(program+"setup/apply", program+"app/literal")},
	{program + "console/cluster", inConsole("metaserver", "metaserver/api/survival", "metaserver/dispatch/health", "metaserver/state", program+"recovery/giveup", program+"copy/replicate")},
	{program + "console/explain", inConsole("metaserver/api", "metaserver/api/survival", program+"report/blockmap")},
	{program + "console/identity", inConsole(program + "setup/identitysetting")},
	{program + "console/keys", inConsole(program+"setup/apply", program+"setup/identitysetting", program+"app/literal")},
	{program + "console/load", inConsole(program + "setup/identitysetting")},
	{program + "console/overview", inConsole()},
	{program + "console/consoletest", withSDK("integration/oidctest", "integration/wait", program+"console/...")},
	{program + "console", withSDK(program + "console/...")},

	// What they share.
	{
		program + "setup/apply", withSDK("metaserver/api/findings", program+"setup/bucketsetting", program+"app/config",
			program+"setup/identitysetting", program+"app/keyfile", program+"report", program+"app/spell", program+"app/literal"),
	},
	{program + "setup/identitysetting", withSDK(program+"app", program+"app/bandwidth", program+"setup/bucketsetting", program+"report", program+"app/literal")},
	{program + "setup/rollout", withSDK(program + "app")},
	{program + "report/blockmap", withSDK(program + "report")},
	{program + "recovery/lossreport", []string{"protocol", program + "recovery/backup", program + "recovery/inventory"}},
	{program + "report", withSDK("metaserver/api/findings", program+"report/movestatus", program+"app/spell")},
	{program + "app/config", withSDK(program+"app/spell", program+"app/literal")},
	{program + "setup/bucketsetting", withSDK(program + "report")},
	{program + "report/foldersize", withSDK()},
	{program + "report/s3client", withSDK(program+"app", program+"report")},
	{program + "app/keyfile", withSDK()},
	{program + "report/query", withSDK(program+"app/spell", program+"report", program+"app")},
	{program + "app/bandwidth", []string{"protocol"}},
	{program + "app/literal", []string{"protocol", "protocol/access"}},
	{program + "app/spell", nil},
	{"cmd/internal", nil},

	{"cmd/ashlar", withSDK(program+"app", "cmd/ashlar/cli")},
	{program + "recovery/backup", withSDK("metaserver/...", program+"app", program+"app/spill", program+"recovery/inventory")},
	{program + "recovery/inventory", withSDK("blockserver/store/...", "metaserver/api/admin", "metaserver/state", program+"app", program+"app/spill", program+"app/terminal", program+"report")},
	{program + "app/spill", []string{"protocol", "metaserver/state", "metaserver/table"}},
	{"cmd", withSDK()},
	{"integration", []string{"..."}},
	{"client/embedded", []string{"protocol", "protocol/trust", "blockserver/...", "metaserver/...", "client/s3/adoption"}},
	{"client/s3/adoption", []string{"protocol/pb", "client", "client/s3/internal/legacy", "metaserver", "metaserver/state"}},
	{"client/ashlartest", []string{"protocol", "client", "client/embedded", "metaserver/replica"}},

	{"internal/health/advice", []string{"protocol", "protocol/pb", "protocol/trust"}},
	{"internal/backup/backupparts", []string{"protocol", "protocol/pb"}},
	{"internal/network/links", []string{"protocol/pb"}},
	{"internal/network/prober", []string{"protocol/pb", "protocol/trust"}},
	{"internal/health/damage", []string{"protocol", "protocol/pb", "protocol/rpc"}},
	{"internal/block/inprocess", []string{"protocol", "protocol/pb", "protocol/trust"}},
	{"internal/logging/auditlog", []string{"protocol", "protocol/access", "protocol/pb"}},
	{"internal/security/identities", []string{"protocol", "protocol/access", "protocol/pb"}},
	{"internal/health/lastcopies", []string{"protocol/pb"}},
	{"internal/cluster/decommission", []string{"protocol/pb"}},
	{"internal/cluster/topology", []string{"protocol/pb"}},
	{"internal/logging/load", []string{"protocol", "protocol/access", "protocol/pb"}},
	{"internal/block/parity", []string{"protocol", "protocol/access", "protocol/pb"}},
	{"internal/minio/miniopolicy", []string{"protocol", "protocol/access", "protocol/pb"}},
	{"internal/minio/miniofolder/miniotest", []string{"integration/wait"}},
	{"internal/minio/miniofolder", nil},
	{"internal/minio/minioseal", nil},
	{"internal/minio/movemark", []string{"protocol", "protocol/pb"}},
	{"internal/backup/exportaccess", nil},
	{"internal/backup/exportrecord", []string{"protocol/pb"}},
	{"internal/backup/pointintime", []string{"protocol"}},
	{"internal/cluster/featurelevel", []string{"protocol"}},
	{"internal/health/metadamage", []string{"protocol", "protocol/pb"}},
	{"internal/backup/fingerprint", []string{"protocol", "protocol/pb"}},
	{"internal/cluster/splitbrain", []string{"internal/cluster/pbversion", "protocol", "protocol/pb"}},
	{"internal/cluster/pbversion", []string{"protocol", "protocol/pb"}},
	{"internal/pacing/ratelimit", []string{"protocol", "protocol/pb", "protocol/rpc", "protocol/rpc/connlimit"}},
	{"internal/pacing/outage", []string{"protocol", "protocol/pb", "protocol/rpc"}},
	{"internal/s3/s3event", []string{"protocol", "protocol/pb"}},
	{"internal/security/setupkey", []string{"protocol", "protocol/access"}},
	{"internal", []string{"protocol"}},

	{"protocol/access", []string{"protocol"}},
	{"protocol/retention", []string{"protocol", "protocol/access", "protocol/pb"}},
	{"protocol/lifecycle", []string{"protocol", "protocol/pb"}},
	{"protocol/rpc", []string{"protocol", "protocol/access", "protocol/pb", "protocol/rpc/...", "protocol/trust"}},
	{"protocol/trust", []string{"protocol", "protocol/trust"}},
	{"protocol/pb", nil},
	{"protocol", nil},

	{"metaserver/state/record/internal/levels", nil},
	{"metaserver/state/record", []string{"protocol/pb", "metaserver/state/record/internal/levels"}},
	{"metaserver/state/placement", []string{"protocol"}},
	{"metaserver/state", []string{"protocol", "protocol/access", "protocol/lifecycle", "protocol/pb", "protocol/retention", "metaserver/state/..."}},
	{"metaserver/schedule", []string{"protocol", "protocol/pb", "metaserver/state/...", "metaserver/schedule/gc"}},
	{"metaserver/table", []string{"protocol", "metaserver/state/...", "metaserver/table/..."}},
	{
		"metaserver/replica", []string{
			"protocol/...", "metaserver/state/...", "metaserver/table", "metaserver/replica/...", "metaserver/table/tablefile",
		},
	},
	{
		"metaserver/dispatch", []string{
			"protocol/...", "metaserver/state/...", "metaserver/schedule", "metaserver/replica", "metaserver/dispatch/...",
			"metaserver/schedule/gc", "metaserver/space",
		},
	},
	{
		"metaserver/api", []string{
			"protocol/...", "metaserver/state/...", "metaserver/replica", "metaserver/schedule", "metaserver/dispatch/...", "metaserver/api/...",
			"metaserver/schedule/gc", "metaserver/replica/catchup",
			"metaserver/mirror", "metaserver/space",
		},
	},
	{"metaserver/space", []string{"protocol", "protocol/pb", "metaserver/state/..."}},
	{"metaserver/api/minioadmin", []string{"protocol", "protocol/access", "protocol/pb", "metaserver/api/iam"}},
	{"metaserver/api/iam", []string{"protocol", "protocol/access", "protocol/pb"}},
	{"metaserver/api/admission", []string{"protocol/...", "metaserver/state/..."}},
	{"metaserver/mirror", []string{"protocol/pb", "metaserver/state/..."}},
	{"metaserver/api/pastfindings", []string{"protocol/pb", "metaserver/state/..."}},
	{"metaserver/api/stopping", []string{"protocol/pb", "metaserver/api/survival", "metaserver/state/..."}},
	{"metaserver/dispatch/upgrade", []string{"protocol", "protocol/pb", "metaserver/state/..."}},
	{"metaserver/api/oidc", []string{"protocol", "protocol/pb"}},
	{"metaserver/api/reservation", []string{"protocol"}},
	{"metaserver/schedule/gc", []string{"protocol/pb"}},
	{"metaserver/replica/catchup", nil},
	{"metaserver/replica/succession", nil},
	{"metaserver/replica/suffrage", nil},
	{"metaserver/table/tablefile", nil},
	{
		"metaserver/credentials",
		[]string{"protocol/...", "metaserver/state/...", "metaserver/replica/...", "metaserver/authority", "metaserver/api/keys"},
	},
	{"metaserver", []string{"protocol/...", "metaserver/..."}},

	{"blockserver/durable", []string{"protocol", "blockserver/durable/..."}},
	{"blockserver/store", []string{"protocol", "blockserver/durable/...", "blockserver/store/..."}},
	{"blockserver/internal/pieces", []string{"protocol/...", "blockserver/store", "blockserver/store/blockfile"}},
	{"blockserver/orders/orderstest", []string{"protocol/...", "blockserver/orders", "blockserver/internal/pieces"}},
	{"blockserver/orders", []string{"protocol/...", "blockserver/store", "blockserver/internal/pieces"}},
	{"blockserver", []string{"protocol/...", "blockserver/..."}},

	{"client/carry", []string{"client", "protocol", "protocol/lifecycle", "protocol/pb"}},
	{"client/s3/moving", []string{"client", "client/carry", "protocol"}},
	{"client", []string{"protocol/...", "client/..."}},
}

// owners names the only packages that may use a library, apart from tests and the top
// layer. Replacing the library then changes nothing else.
var owners = map[string][]string{
	"github.com/hashicorp/raft":        {"metaserver/replica"},
	"github.com/hashicorp/raft-boltdb": {"metaserver/replica"},
	"github.com/cockroachdb/pebble":    {"metaserver/table"},
	"github.com/klauspost/reedsolomon": {"internal/block/parity", "internal/minio/miniofolder"},
	"github.com/coreos/go-oidc":        {"metaserver/api/oidc"},
	"github.com/go-jose/go-jose":       {"metaserver/api/oidc"},
	"golang.org/x/oauth2":              {"metaserver/api/oidc"},
	"lukechampine.com/blake3":          {"protocol", "internal/block/blockindex"},
}

// topLayer may use every library, and tests may import it.
var topLayer = []string{"cmd", "integration", "client/ashlartest", "client/embedded", "client/s3/adoption"}

// testHelpers may be imported only by tests and by each other.
var testHelpers = []string{"integration", "internal/minio/miniofolder/miniotest", "cmd/internal/console/consoletest"}

// CheckArrows finds imports that point up or sideways, folders that are not in rooms, and
// libraries used outside their owner. Tests may also import the top layer and the other
// packages of their own role, and those of cmd anything. Every package may import internal, which knows no role.
func CheckArrows(t *Tree) []Finding {
	var out []Finding
	for _, p := range t.Packages {
		r := roomOf(p.Dir)
		if r == nil {
			out = append(out, Finding{p.Dir, "stands in no room; give it one in integration/rules/arrows.go"})
			continue
		}
		for _, f := range p.Files {
			for _, imported := range importsOf(f) {
				if text := explainArrow(p.Dir, r, f.Test, imported); text != "" {
					out = append(out, Finding{f.Path, text})
				}
			}
		}
	}
	return out
}

func roomOf(dir string) *room {
	var innermost *room
	for i, r := range rooms {
		if isWithin(dir, r.dir) && (innermost == nil || isWithin(r.dir, innermost.dir)) {
			innermost = &rooms[i]
		}
	}
	return innermost
}

// explainArrow says why an import is wrong, or returns "".
func explainArrow(dir string, r *room, test bool, imported string) string {
	ours, isOurs := strings.CutPrefix(imported, Module+"/")
	if !isOurs {
		return explainLibrary(dir, test, imported)
	}
	if !test && isInAny(ours, testHelpers) && !isInAny(dir, testHelpers) {
		return fmt.Sprintf("%s must not import %s: only tests may", dir, ours)
	}
	if ours == dir || isWithin(ours, "internal") || isAllowed(r.may, ours) {
		return ""
	}
	role, _, _ := strings.Cut(dir, "/")
	if test && (role == "cmd" || isInAny(ours, topLayer) || isWithin(ours, role) || isWithin(ours, "protocol")) {
		return ""
	}
	return fmt.Sprintf("%s must not import %s: arrows go down only, and roles meet in protocol", dir, ours)
}

func explainLibrary(dir string, test bool, imported string) string {
	if test || isInAny(dir, topLayer) {
		return ""
	}
	for library, homes := range owners {
		if isWithin(imported, library) && !isInAny(dir, homes) {
			return fmt.Sprintf("%s must not import %s: only %s knows it", dir, imported, strings.Join(homes, ", "))
		}
	}
	return ""
}

func isAllowed(may []string, ours string) bool {
	for _, m := range may {
		below, all := strings.CutSuffix(m, "...")
		if all && (below == "" || isWithin(ours, strings.TrimSuffix(below, "/"))) || m == ours {
			return true
		}
	}
	return false
}

func isInAny(dir string, parents []string) bool {
	for _, p := range parents {
		if isWithin(dir, p) {
			return true
		}
	}
	return false
}

// sdkBans are libraries that users of the SDK should not have to build.
var sdkBans = []string{
	"github.com/hashicorp/raft",
	"github.com/hashicorp/raft-boltdb",
	"github.com/cockroachdb/pebble",
	"go.opentelemetry.io",
	"github.com/spf13/cobra",
	"github.com/prometheus/client_golang",
}

// CheckSDK finds banned libraries that package client needs, directly or indirectly.
func CheckSDK(deps []string) []Finding {
	var out []Finding
	for _, dep := range deps {
		if isInAny(dep, sdkBans) {
			out = append(out, Finding{"client", "needs " + dep + ", which the SDK must not pull in"})
		}
	}
	return out
}

// mostModules bounds the other modules that a program gets with the SDK.
const mostModules = 14

// CheckModules checks how many modules package client needs. It gets the module of each
// package that client needs.
func CheckModules(needed []string) []Finding {
	others := map[string]bool{}
	for _, module := range needed {
		if module != Module {
			others[module] = true
		}
	}
	if len(others) <= mostModules {
		return nil
	}
	names := strings.Join(slices.Sorted(maps.Keys(others)), ", ")
	return []Finding{{"client", fmt.Sprintf("needs %d other modules, at most %d are right: %s", len(others), mostModules, names)}}
}
