package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
)

// NearlyFull is the fraction of its quota at which a bucket or an owner is reported.
const NearlyFull = 0.9

const writesRefused = "the quota, and writes that do not fit are refused"

func (j *judge) noteFullBuckets() {
	j.noteFull(advice.BucketNearlyFull, "bucket", writesRefused, j.Quotas, func(bucket string) steps {
		return steps{advice.Show("see what uses the quota", "du", bucket), advice.Read("delete some of that, or raise it with `ashlar bucket set " + bucket + "`")}
	})
}

func (j *judge) noteFullOwners() {
	shares, bucketShares := map[string]float64{}, map[string]float64{}
	for _, u := range j.OwnerQuotas {
		shares[u.GetOwner()] = identities.QuotaShare(u)
		if quota := u.GetLimit().GetQuotaBuckets(); quota > 0 {
			bucketShares[u.GetOwner()] = float64(u.GetBuckets()) / float64(quota)
		}
	}
	j.noteFull(advice.OwnerNearlyFull, "owner", writesRefused, shares, func(owner string) steps {
		return steps{
			advice.Show("see the usage", "limit", "list"),
			advice.Read("delete data, or raise the quota with `ashlar limit set --owner " + advice.Join(owner) + "`"),
		}
	})
	const bucketsRefused = "the quota on buckets, and new buckets beyond it are refused"
	j.noteFull(advice.OwnerBucketsNearlyFull, "owner", bucketsRefused, bucketShares, func(owner string) steps {
		return steps{advice.Read("delete a bucket, or raise --quota-buckets with `ashlar limit set --owner " + advice.Join(owner) + "`")}
	})
}

// noteFull reports the buckets or owners that are close to their quota, fullest first. This is a note, not a warning:
// the cluster is healthy, and one full tenant must not stop an upgrade that waits for `ashlar doctor` to pass.
func (j *judge) noteFull(kind *advice.Kind, noun, effect string, shares map[string]float64, advise func(fullest string) steps) {
	var full []string
	for name, share := range shares {
		if share >= NearlyFull {
			full = append(full, name)
		}
	}
	if len(full) == 0 {
		return
	}
	slices.SortFunc(full, func(x, y string) int { return cmp.Or(cmp.Compare(shares[y], shares[x]), cmp.Compare(x, y)) })
	var named []string
	for _, name := range full[:min(len(full), maxNamed)] {
		percent := int64(100 * shares[name])
		if kind != advice.BucketNearlyFull {
			name = protocol.Quote(name)
		}
		named = append(named, fmt.Sprintf("%s (%d%%)", name, percent))
	}
	if more := len(full) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	j.add(kind, "", advise(full[0]), "%s nearly or fully used %s: %s",
		countThatHave(uint64(len(full)), noun), effect, strings.Join(named, ", "))
}
