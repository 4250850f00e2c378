package findings

import (
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/internal/text/namelist"
)

// repairShownFor is how long a repair is reported, unless its old files still take space.
const repairShownFor = 7 * 24 * time.Hour

// noteRepairs names the folders that had the damage. A metaserver that was rebuilt may be on another disk.
func (j *judge) noteRepairs() {
	for _, m := range j.Status.GetMembers() {
		host := hostOfMember(m)
		next := steps{advice.Read("check the health of that disk, and the machine's memory").On(host)}
		var folders, evidence []string
		for _, r := range j.Repairs[m.GetId()] {
			at := time.UnixMilli(r.GetUnixMs())
			if r.GetOldFiles() != "" {
				next = append(next, advice.Read("delete the damaged files in "+text.SafeName(r.GetOldFiles())+" once you have checked that no data is missing").On(host))
			} else if j.Now.Sub(at) > repairShownFor {
				continue
			}
			folders = namelist.Merge(folders, []string{text.SafeName(r.GetFolder())})
			evidence = append(evidence, text.Time(at.UTC())+": "+text.SafeName(r.GetDamage()))
		}
		if len(evidence) > 0 {
			f := j.add(advice.MetadataRepaired, memberSubject(m), next,
				"damaged metadata in %s on %s was replaced; the disk may be failing", strings.Join(folders, " and "), host)
			f.Evidence = evidence
		}
	}
}
