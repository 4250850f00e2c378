package state

import (
	"cmp"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxNamesakes bounds the ids that the error about an ambiguous name lists.
const maxNamesakes = 8

// readSender returns the sender with a number, or nil for 0.
func readSender(r Reader, number uint64) (*pb.Sender, error) {
	if number == 0 {
		return nil, nil
	}
	sender := &pb.Sender{}
	_, err := load(r, keySender(number), sender)
	return sender, err
}

// AddSenders sets By and EndedBy in the descriptions of objects, versions, delete markers and trashed objects that were
// read from r. They stay nil where no sender is recorded.
func AddSenders(r Reader, infos ...*pb.ObjectInfo) error {
	for _, info := range infos {
		o, err := findDescribed(r, info)
		if err != nil {
			return err
		}
		if info.By, err = readSender(r, o.GetBy()); err != nil {
			return err
		}
		if info.EndedBy, err = readSender(r, o.GetEndedBy()); err != nil {
			return err
		}
	}
	return nil
}

// findDescribed returns the row that info describes, or nil.
func findDescribed(r Reader, info *pb.ObjectInfo) (*record.Object, error) {
	version := VersionFromPB(info.Version)
	first := VersionFromPB(cmp.Or(info.First, info.Version))
	for _, key := range [][]byte{keyObject(info.Bucket, info.Name), keyOfVersion(tableHistory, info.Bucket, info.Name, first)} {
		o := &record.Object{}
		if _, err := load(r, key, o); err != nil || VersionFromPB(o.Version) == version {
			return o, err
		}
	}
	s, err := findSpan(r, info.Bucket, info.Name, version)
	return s.GetObject(), err
}

// resolveSender returns the sender that an id or a name stands for. It looks for a name among the senders of owner, and
// then, with anyOwner, among all.
func resolveSender(r Reader, who, owner string, anyOwner bool) (*pb.SenderName, error) {
	byID := &pb.SenderName{}
	if found, err := load(r, keyInSenders(senderByID, who), byID); found || err != nil {
		return byID, err
	}
	found, err := listNamesakes(r, keyInSenders(senderByName, who, owner, ""))
	if len(found) == 0 && err == nil && anyOwner {
		found, err = listNamesakes(r, keyInSenders(senderByName, who, ""))
	}
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		return nil, protocol.Errorf(protocol.NotFound,
			"no key, user or role called %s has changed an object, so nothing was done; `ashlar ls --versions` and `ashlar audit` show who has", protocol.Quote(who))
	case len(found) == 1:
		return found[0], nil
	}
	var ids []string
	for _, name := range found {
		ids = append(ids, name.Id)
	}
	return nil, protocol.Errorf(protocol.InvalidArgument,
		"several senders have had the name %s, so nothing was done; give an id instead, such as %s", protocol.Quote(who), strings.Join(ids, " or "))
}

func listNamesakes(r Reader, prefix []byte) (found []*pb.SenderName, err error) {
	err = scanRows(r, prefix, func(_ []byte, name *pb.SenderName) bool {
		found = append(found, name)
		return len(found) < maxNamesakes
	})
	return found, err
}
