package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A person is a subject at a provider. A session that began with that subject's JWT ends with the person's user, even
// if it has only a role's rights, and even if the user was created later.
//
// A token cannot name a user that is younger than it. So from feature level 6 on, the provider's row remembers the
// subjects that have lost their user, the oldest first:
//
//	hash of the subject 8 │ version of the loss: generation 4, counter 8
//
// When the oldest entry has to go, the provider's sessions from before its version are revoked. So no clock decides
// when an entry may be forgotten.
const (
	subjectHashSize  = 8
	endedSubjectSize = subjectHashSize + 12
	maxEndedSubjects = 256
)

func hashSubject(subject string) []byte {
	sum := protocol.HashOf([]byte(subject))
	return sum[:subjectHashSize]
}

func versionOfEndedSubject(entry []byte) protocol.Version {
	return protocol.Version{Generation: binary.BigEndian.Uint32(entry[subjectHashSize:]), Counter: binary.BigEndian.Uint64(entry[subjectHashSize+4:])}
}

// FindPerson returns the user of a subject at a provider; its Identity is nil if there is none. The subject's sessions
// from before the version ended are revoked.
func FindPerson(r Reader, provider Identity, subject string) (user Identity, ended protocol.Version, err error) {
	user, err = findIndexed(r, keyBySubject(provider.GetId(), subject))
	ended = VersionFromPB(user.GetSessionsEnded())
	hash := hashSubject(subject)
	for rest := provider.endedSubjects; len(rest) >= endedSubjectSize; rest = rest[endedSubjectSize:] {
		if bytes.HasPrefix(rest, hash) {
			ended = ended.Max(versionOfEndedSubject(rest))
		}
	}
	return user, ended, err
}

// endSubject revokes the sessions of a person whose user is deleted or gets another account. account may be nil.
func (a *applier) endSubject(account *pb.Account) {
	if account == nil || a.level() < 6 {
		return
	}
	provider := a.loadIdentity(account.ProviderId)
	list := slices.Concat(provider.endedSubjects, hashSubject(account.Subject))
	list = binary.BigEndian.AppendUint32(list, a.version().Generation)
	list = binary.BigEndian.AppendUint64(list, a.version().Counter)
	if len(list) > maxEndedSubjects*endedSubjectSize {
		provider.SessionsEnded = VersionToPB(versionOfEndedSubject(list).Max(VersionFromPB(provider.SessionsEnded)))
		list = list[endedSubjectSize:]
	}
	provider.endedSubjects = list
	a.replaceIdentity(provider.Identity, provider)
}

// hasPersonEnded reports whether the sessions of the actor's subject were revoked after a job began.
func (a *applier) hasPersonEnded(actor *pb.Actor, begun protocol.Version) bool {
	return a.level() >= 6 && actor.Subject != "" && slices.ContainsFunc(actor.Ids, func(id string) bool {
		if identities.KindOfID(id) != identities.Provider {
			return false
		}
		_, ended, err := FindPerson(a, a.loadIdentity(id), actor.Subject)
		a.noteError(err)
		return begun.Less(ended)
	})
}

// KeepMirrored returns those of a provider's groups that a local group mirrors, sorted.
func KeepMirrored(r Reader, providerID string, groups []string) (kept []string, err error) {
	for _, group := range slices.Compact(slices.Sorted(slices.Values(groups))) {
		_, found, err := r.Get(keyByMirror(providerID, group))
		if err != nil {
			return nil, err
		}
		if found {
			kept = append(kept, group)
		}
	}
	return kept, nil
}
