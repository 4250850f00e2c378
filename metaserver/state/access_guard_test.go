package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func setPolicyCommand(bucket string) *record.Command {
	return updateBucketCommand(bucket, changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte("{}")}))
}

// checkedNow adds to c that it is allowed by the present rules of docs, and of these objects in it.
func (b bucketTest) checkedNow(c *record.Command, objects ...*record.CheckedObject) *record.Command {
	c.Access = &record.AccessCheck{At: state.VersionToPB(b.Version()), Buckets: []string{"docs"}, Objects: objects}
	return c
}

func emptyObject(bucket, name string) *pb.CommitRequest {
	digest := protocol.HashOf(nil)
	return &pb.CommitRequest{Bucket: bucket, Name: name, Digest: digest[:]}
}

func TestCommandIsBusyAfterItsRulesChanged(t *testing.T) {
	for what, c := range map[string]struct {
		between []*record.Command
		busy    bool
	}{
		"nothing":            {},
		"another bucket":     {between: []*record.Command{createBucketCommand("other", nil), setPolicyCommand("other")}},
		"another object":     {between: []*record.Command{commitCommand(emptyObject("docs", "b"))}},
		"a policy":           {[]*record.Command{setPolicyCommand("docs")}, true},
		"an owner":           {[]*record.Command{updateBucketCommand("docs", &pb.BucketChange{Owner: new("eve")})}, true},
		"tags":               {[]*record.Command{setAttributesCommand("docs", "a", &pb.AttributeChange{Tags: tagsPB("k=v")})}, true},
		"an overwrite":       {[]*record.Command{commitCommand(emptyObject("docs", "a"))}, true},
		"a delete":           {[]*record.Command{removeObjectCommand("docs", "a")}, true},
		"the missing object": {[]*record.Command{commitCommand(emptyObject("docs", "none"))}, true},
	} {
		t.Run(what, func(t *testing.T) {
			b := newBucketTest(t)
			b.mustApply(createBucketCommand("docs", nil))
			b.store(emptyObject("docs", "a"))
			late := b.checkedNow(commitCommand(emptyObject("docs", "c")),
				&record.CheckedObject{Bucket: "docs", Name: "a"}, &record.CheckedObject{Bucket: "docs", Name: "none", Missing: true})
			for _, command := range c.between {
				b.mustApply(command)
			}
			if c.busy {
				b.refuses(protocol.Busy, late)
			} else {
				b.mustApply(late)
			}
		})
	}
}

func TestNewRulesCancelAPrefixJob(t *testing.T) {
	b := newBucketTest(t)
	b.store(emptyObject("docs", "a"))
	job := b.mustApply(&record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: "docs"}}}).Version
	b.mustApply(setPolicyCommand("docs"))
	b.applyOne(&record.Command{Body: &record.Command_DeletePrefixStep{DeletePrefixStep: &record.DeletePrefixStep{Job: job, Count: 10}}})
	jobs, err := state.PrefixJobs(b.table, true)
	if _, gone := b.stat("docs", "a"); err != nil || gone != nil || jobs[0].State != record.PrefixJob_CANCELED {
		t.Errorf("the job is %v (%v), and the object: %v", jobs, err, gone)
	}
}

// TestLevel2KnowsNoPolicies: apply does there what the release of that level does.
func TestLevel2KnowsNoPolicies(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(2, 0)
	b := bucketTest{m}
	b.refuses(protocol.InvalidArgument, &record.Command{Body: &record.Command_PutKey{PutKey: &record.PutKey{
		Id: "ASHKAEBAGBAFAYDQQCIK", Grants: grantsPB("all,purge:*"), Sealed: []byte("sealed"),
	}}})
	b.store(emptyObject("docs", "a"))
	remove := removeObjectCommand("docs", "a")
	remove.Access = &record.AccessCheck{Objects: []*record.CheckedObject{{Bucket: "docs", Name: "a"}}, RefusedItems: []uint32{0}}
	if kinds := b.mustApply(remove).GetDelete().GetKinds(); kinds[0] != 0 {
		t.Errorf("the item has the kind %d", kinds[0])
	}
}

// Release 0.9 does not know which object was authorized, so its replicas apply such an undelete.
func TestUndeleteOfAnotherObjectIsBusyFromLevel10(t *testing.T) {
	for level, want := range map[uint32]protocol.Kind{9: protocol.NotFound, 10: protocol.Busy} {
		m := newMachine(t)
		m.bootstrapAt(level, 0)
		b := bucketTest{m}
		b.store(emptyObject("docs", "b"))
		undelete := b.checkedNow(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: "a"}}})
		undelete.Access.Trashed = state.VersionToPB(b.Version())
		b.refuses(want, undelete)
	}
}

// accessVerbs are `policy`, which gives the bucket one, and `allowed-delete NAME at=VERSION`. That delete was allowed
// at a version by the rules of its bucket and the tags of its object.
func (s *scenario) accessVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"policy": func(a *arguments) *record.Command { return setPolicyCommand(parseBucket(a)) },
		"allowed-delete": func(a *arguments) *record.Command {
			c, bucket := s.buildDelete(a), parseBucket(a)
			c.Access = &record.AccessCheck{At: s.versionArgument(a, "at"), Buckets: []string{bucket}, Objects: []*record.CheckedObject{{Bucket: bucket, Name: a.word(0)}}}
			return c
		},
	}
}
