package bucketsettings

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

// redundancyView shows the plan of a change of the replication factor or the erasure code, and submits the change again.
type redundancyView struct {
	Bucket, Setting, Label, Value, Plan string
	Weakens, AcceptsZoneLoss            bool
}

// reviewRedundancy shows the plan of a change that converts existing objects, unless the user has seen and confirmed it.
func (s plainSetting) reviewRedundancy(r *web.Request, change *client.BucketChange) (isApproved bool, err error) {
	bucket, accepted := r.PathValue("bucket"), *change
	if r.PostForm.Has("planned") {
		// Without the confirmation, the cluster refuses a change that has come to weaken objects meanwhile.
		if change.AcceptLessRedundancy = r.PostForm.Has("confirm"); change.AcceptLessRedundancy {
			return true, r.Confirm(bucket)
		}
		return true, nil
	}
	accepted.AcceptLessRedundancy = true
	plan, err := r.Client.PlanRedundancy(r.Context(), bucket, accepted)
	if err != nil || plan.GetText() == "" {
		return true, err
	}
	return false, render(r, "redundancy.html", redundancyView{
		Bucket: bucket, Setting: s.Name, Label: s.Label, Value: s.readValue(r), Plan: plan.GetText(),
		Weakens: plan.Weakens(), AcceptsZoneLoss: change.AcceptZoneLoss,
	})
}
