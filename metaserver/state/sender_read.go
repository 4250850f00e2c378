package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxNamesakes bounds the ids that the error about an ambiguous name lists.
const maxNamesakes = 8

// onlyID, written before an id, keeps it from being taken for a name.
const onlyID = "id/"

// readSender returns the sender with a number, under its latest names, or nil for 0.
func readSender(r Reader, number uint64) (*pb.Sender, error) {
	if number == 0 {
		return nil, nil
	}
	sender := &pb.Sender{}
	if _, err := load(r, keySender(number), sender); err != nil {
		return nil, err
	}
	for i, first := range sender.Names {
		sender.Names[i] = &pb.SenderName{}
		if _, err := load(r, keyInSenders(senderByID, first.Id), sender.Names[i]); err != nil {
			return nil, err
		}
	}
	return sender, nil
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

// resolveSender returns the sender that an id or a name stands for. It refuses a word that can mean several, because
// whoever makes a key can choose its name, and often its id.
func resolveSender(r Reader, who, owner string, anyOwner bool) (*pb.SenderName, error) {
	found, err := findSenders(r, who, owner, anyOwner)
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
		ids = append(ids, onlyID+name.Id)
	}
	return nil, protocol.Errorf(protocol.InvalidArgument,
		"several senders have had the name or the id %s, so nothing was done; give one of them, such as %s", protocol.Quote(who), strings.Join(ids, " or "))
}

// findSenders looks for a name among the senders of owner, and then, with anyOwner, among all. An id may be of any owner.
func findSenders(r Reader, who, owner string, anyOwner bool) (found []*pb.SenderName, err error) {
	id, isOnlyID := strings.CutPrefix(who, onlyID)
	if !isOnlyID {
		found, err = listNamesakes(r, keyInSenders(senderByName, who, owner, ""))
	}
	if !isOnlyID && len(found) == 0 && err == nil && anyOwner {
		found, err = listNamesakes(r, keyInSenders(senderByName, who, ""))
	}
	if err != nil {
		return nil, err
	}
	byID := &pb.SenderName{}
	hasID, err := load(r, keyInSenders(senderByID, id), byID)
	if hasID {
		found = append(found, byID)
	}
	slices.SortStableFunc(found, func(x, y *pb.SenderName) int { return strings.Compare(x.Id, y.Id) })
	return slices.CompactFunc(found, func(x, y *pb.SenderName) bool { return x.Id == y.Id }), err
}

func listNamesakes(r Reader, prefix []byte) (found []*pb.SenderName, err error) {
	err = scanRows(r, prefix, func(_ []byte, name *pb.SenderName) bool {
		found = append(found, name)
		return len(found) < maxNamesakes
	})
	return found, err
}
