package report

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCodingTexts(t *testing.T) {
	code, _ := protocol.NewCode(6, 3)
	wide, _ := protocol.NewCode(12, 4)
	if StatusOf(&pb.ClusterStatus{}).Coding != nil {
		t.Error("a cluster without codes shows them")
	}
	s := StatusOf(&pb.ClusterStatus{
		Codes: []*pb.CodeUse{{Code: uint32(code)}}, AnsweredBy: "a", Members: []*pb.MetaMember{{Id: "a", Leader: true}},
		Counters: &pb.Counters{
			CodedStoredBytes: 40 << 20, StripedCopiesBytes: 62 << 20, WaitingStoredBytes: 10 << 20, FormingStripes: 2,
			StripesByLack: []uint64{70, 12}, StripesByStrength: []uint64{0, 0, 0, 12, 70},
		},
	})
	survivesWith := func(atRisk uint64, nodes ...Blockserver) string {
		s.AtRiskBlocks, s.Blockservers = atRisk, nodes
		return s.StripesSurviveText()
	}
	up, silent, suspect := Blockserver{CommittedBytes: 1, Reachable: true}, Blockserver{CommittedBytes: 1}, Blockserver{CommittedBytes: 1, Reachable: true, Suspect: true}
	for _, c := range [][2]string{
		{s.Coding.SpaceText(), "40 MiB in 62 MiB (1.55 times), 10 MiB waiting, 0 B spent"},
		{s.Coding.StripesText(), "70 complete, 12 without 1 shard, 2 forming"},
		{new(Coding).SpaceText() + "; " + new(Coding).StripesText(), "nothing, 0 B waiting, 0 B spent; none"},
		{survivesWith(1, up, Blockserver{}), "each survives the loss of 2 nodes now"},
		{survivesWith(0, up, silent), "each survives the loss of 2 nodes now"},
		{survivesWith(1, up, silent), "each survives the loss of 1 node now"},
		{survivesWith(1, suspect, silent), "some may not survive the loss of another node"},
		{CodeText(code, findings.Fit{Zones: 3, SurvivesZone: true}), "6+3: 1.5 times the size, survives the loss of 3 nodes or 1 of 3 zones"},
		{CodeText(code, findings.Fit{Zones: 1}), "6+3: 1.5 times the size, survives the loss of 3 nodes"},
		{CodeText(wide, findings.Fit{Zones: 3}), "12+4: 1.33 times the size, survives the loss of 4 nodes, but not of a zone"},
		{AuditSetting{Name: "code", After: uint64(code)}.Text(), "code from off to 6+3"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
