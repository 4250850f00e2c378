package findings

import (
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// noteAdoptions reports the buckets whose legacy settings are frozen, because their migration is running or was
// interrupted.
func (j *judge) noteAdoptions() {
	if n := len(j.Adopting); n > 0 {
		next := steps{
			advice.Run("finish it", append([]string{"s3", "adopt"}, j.Adopting[:min(n, maxNamed)]...)...),
			advice.Wait("or wait: a gateway of this release does that within an hour").Else(),
		}
		j.add(advice.AdoptionUnfinished, "", next,
			"the adoption (migration of the S3 settings) of %s is not finished; until it is, gateways of earlier releases cannot change settings, tags or ACLs there",
			text.Count(uint64(n), "bucket"))
	}
}
