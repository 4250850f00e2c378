package findings

import (
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judgeMirror reports two machines of which one may lack acknowledged writes.
func (j *judge) judgeMirror() {
	switch m := j.Status.GetMirror(); m.GetState() {
	case pb.MirrorState_MIRROR_STATE_ALONE:
		next := steps{advice.Wait("the mirror resumes by itself when " + m.GetMachine() + " responds and keeps up")}
		j.add(advice.MirrorBehind, "", next, "the store goes on without %s, so new writes may be on one machine only", m.GetMachine())
	case pb.MirrorState_MIRROR_STATE_CATCHING_UP:
		j.add(advice.MirrorBehind, "", awaitWork("the mirror catches up by itself"),
			"the mirror with %s is catching up, so some writes may be on one machine only", m.GetMachine())
	}
}
