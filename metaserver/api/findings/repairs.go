package findings

import (
	"time"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// repairShownFor is how long a repair is reported, unless its old files still take space.
const repairShownFor = 7 * 24 * time.Hour

func (j *judge) noteRepairs() {
	for _, m := range j.Status.GetMembers() {
		next := steps{advice.Read("check the health of that disk, and the machine's memory").On(hostOfMember(m))}
		var folder string
		var evidence []string
		for _, r := range j.Repairs[m.GetId()] {
			at := time.UnixMilli(r.GetUnixMs())
			if r.GetOldFiles() != "" {
				next = append(next, advice.Read("delete the damaged files in "+text.SafeName(r.GetOldFiles())+" once you miss nothing").On(hostOfMember(m)))
			} else if j.Now.Sub(at) > repairShownFor {
				continue
			}
			folder = r.GetFolder()
			evidence = append(evidence, at.UTC().Format(time.DateTime)+" UTC: "+text.SafeName(r.GetDamage()))
		}
		if len(evidence) > 0 {
			f := j.add(advice.MetadataRepaired, "metaserver "+m.GetId(), next,
				"damaged files of metaserver %s in %s were replaced; the disk may be failing", shortID(m.GetId()), text.SafeName(folder))
			f.Evidence = evidence
		}
	}
}
