package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// guardNames refuses names with control characters below feature level 3. Builds of those levels find
// such a command invalid, so it changes nothing on any replica.
func (a *applier) guardNames(k command, c *record.Command) error {
	if a.level() >= 3 {
		return nil
	}
	if slices.ContainsFunc(k.objectNames(c), protocol.HasControl) {
		return protocol.Errorf(protocol.Unsupported, "a name has a control character; %s", protocol.AsError(a.guardLevel(3)).Detail)
	}
	return nil
}

func namesOfCommit(q *pb.CommitRequest) []string {
	_, removes := splitPrecondition(q)
	return []string{q.Name, removes.GetName()}
}

func namesOfDelete(q *pb.DeleteRequest) []string             { return namesOf(q.Items) }
func namesOfUndelete(q *pb.UndeleteRequest) []string         { return []string{q.Name} }
func namesOfEmptyTrash(q *record.EmptyTrash) []string        { return namesOf(q.Items) }
func namesOfDeletePrefix(q *pb.DeletePrefixRequest) []string { return []string{q.Prefix} }
func namesOfCopyPrefix(q *pb.CopyPrefixRequest) []string     { return []string{q.Prefix, q.ToPrefix} }
func namesOfCopyPage(q *pb.UploadCopyRequest) []string       { return namesOf(q.Sources) }

func namesOf[T interface{ GetName() string }](items []T) []string {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = item.GetName()
	}
	return names
}
