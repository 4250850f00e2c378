package findings

import (
	"maps"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// judgeAdoption reports the buckets whose S3 settings the leader has yet to move into the metadata.
func (j *judge) judgeAdoption() {
	if len(j.Unadopted) == 0 || featurelevel.NeedsMigration(j.Status.GetFeatureLevel()) {
		return
	}
	next := either(
		steps{advice.Wait("wait: the leader moves their S3 settings into the metadata")},
		steps{advice.Read("if this lasts, start all blockservers, and look for \"could not be adopted\" in the leader's log")},
	)
	j.add(advice.AdoptionUnfinished, "", next, "gateways respond with 503 until the leader has adopted %s: %s",
		text.Count(uint64(len(j.Unadopted)), "bucket"), nameSome(j.Unadopted, maxNamed))
}

// judgeSetAside reports the settings that an adoption could not copy.
func (j *judge) judgeSetAside() {
	for _, bucket := range slices.Sorted(maps.Keys(j.SetAside)) {
		folder := protocol.GatewayBucket + "/" + state.SetAsidePrefix + bucket + "/"
		next := steps{
			advice.Show("list the old settings; `ashlar get` prints one, and `ashlar stat` names the object that it belongs to", "ls", "-r", folder),
			advice.Read("set each again with an S3 client; CORS rules must have at most 192 KiB as JSON"),
			advice.Read("then delete the old settings with `ashlar rm -r --force " + folder + "`"),
		}
		j.add(advice.SettingNotAdopted, bucket, next,
			"bucket %s was adopted without damaged or oversized settings, and allows nothing in their place: %s", bucket, nameSome(j.SetAside[bucket], maxNamed))
	}
}
