package carry

import (
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
)

// DescribeLeftOut returns a sentence for each property that copies lack. verb is "left out" or "would leave out".
func (path *Path) DescribeLeftOut(verb string, counts client.LeftOut) (sentences []string) {
	for _, p := range VersionProperties {
		n := Counter(&counts, p)
		if n == nil || *n == 0 {
			continue
		}
		objects := text.Count(*n, "object")
		// A restore removes no locked version, so no lock is lost.
		switch {
		case path == Restore && p == Retention:
			sentences = append(sentences,
				"the retention of "+objects+" stays on the old versions; the restored versions get the bucket's default retention, if it has one")
		case path == Restore && p == LegalHold:
			sentences = append(sentences, "the legal hold of "+objects+" stays on the old versions; `ashlar lock` sets one on a restored version")
		default:
			sentences = append(sentences, fmt.Sprintf("%s the %s of %s: %s", verb, p.Name, objects, path.Version[p].Explain()))
		}
	}
	return sentences
}
