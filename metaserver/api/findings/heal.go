package findings

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// healFromExports returns a step for each target with a complete export, the newest first. condition begins its text.
func (j *judge) healFromExports(condition string) (out steps) {
	newestFirst := func(a, b *pb.LastExport) int { return cmp.Compare(b.GetStartedUnixMs(), a.GetStartedUnixMs()) }
	var seen []string
	for _, e := range slices.SortedStableFunc(slices.Values(j.Exports), newestFirst) {
		host, target, isWhole := exportrecord.SplitTarget(e.GetTarget())
		where := strings.TrimSuffix(target+" on "+host, " on ")
		if e.GetStartedUnixMs() == 0 || slices.Contains(seen, where) || len(out) == maxNamed {
			continue
		}
		seen = append(seen, where)
		what := condition + "repair the objects from the export in " + where
		// The cluster does not know where the keys of an export are.
		var keys []string
		if host == "" {
			keys = append(keys, "--source-key")
		}
		if e.GetEncrypted() {
			keys = append(keys, "--age-identity")
		}
		switch {
		case !isWhole:
			out = append(out, advice.Read(what+", with `ashlar heal --from-export`").On(host))
		case len(keys) > 0:
			out = append(out, advice.Read(what+": add your "+strings.Join(keys, " and ")+" to `ashlar heal --quick --from-export "+advice.Join(target)+"`").On(host))
		default:
			out = append(out, advice.Run(what+", as a user who can read it", "heal", "--quick", "--from-export", target).On(host))
		}
	}
	return out
}
