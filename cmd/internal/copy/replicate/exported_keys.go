package replicate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An export stores access keys and identities as JSON Lines. They return by the same steps as in a failover, so the
// invariant "same rights" holds for them too.

// maxCollectRounds bounds how often CollectIdentities starts again because identities have changed meanwhile.
const maxCollectRounds = 8

// exportSource takes the place of the source cluster's id in standby keys that come from an export.
var exportSource = protocol.ID([]byte("an Ashlar export"))

// identityLine has a pb.Identity, or a pb.KeyInfo with its secret.
type identityLine struct {
	Identity json.RawMessage `json:"identity,omitempty"`
	// Reserved is the pb.Identity of a reserved name.
	Reserved json.RawMessage `json:"reserved,omitempty"`
	Key      json.RawMessage `json:"key,omitempty"`
	Secret   string          `json:"secret,omitempty"`
}

// CollectIdentities returns the identities, limits and access keys of a cluster, with the keys' secrets, as JSON Lines.
// notes name what never leaves a cluster.
func CollectIdentities(ctx context.Context, c *client.Client) (data []byte, notes []string, err error) {
	ask, fetched := admin.New(c).ExportKeys, map[string]*pb.KeyExportAnswer{}
	before, err := listIdentities(ctx, ask)
	if err != nil {
		return nil, nil, err
	}
	// Listings are not atomic. A mix of two moments could lack a Deny that has moved from one identity to another.
	for range maxCollectRounds {
		var omitted omissions
		keys, err := fetchSecrets(ctx, ask, fetched, &omitted)
		if err != nil {
			return nil, nil, err
		}
		after, err := listIdentities(ctx, ask)
		if err != nil {
			return nil, nil, err
		}
		if slices.EqualFunc(before, after, func(x, y *pb.Identity) bool { return x.GetId() == y.GetId() && isSameIdentity(x, y) }) {
			for _, x := range after {
				omitted.noteIdentity(x)
			}
			reserved, err := listReservedNames(ctx, ask)
			if err != nil {
				return nil, nil, err
			}
			data, err = encodeIdentities(after, reserved, keys)
			return data, omitted.describe(), err
		}
		before = after
	}
	return nil, nil, protocol.Errorf(protocol.Busy, "users, groups or policies have changed during each of %d attempts to read them; try again",
		maxCollectRounds)
}

// fetchSecrets returns each key with its secret. fetched caches them, because each request writes to the audit log.
func fetchSecrets(ctx context.Context, ask askKeys, fetched map[string]*pb.KeyExportAnswer, omitted *omissions) ([]*pb.KeyExportAnswer, error) {
	var listed []*pb.KeyInfo
	if err := listKeys(ctx, ask, func(key *pb.KeyInfo) { listed = append(listed, key) }); err != nil {
		return nil, err
	}
	var keys []*pb.KeyExportAnswer
	for _, key := range slices.DeleteFunc(listed, omitted.noteKey) {
		id := key.GetId()
		if known := fetched[id]; known == nil || !proto.Equal(known.Keys[0].GetVersion(), key.GetVersion()) || known.Keys[0].GetUser() != key.GetUser() {
			resp, err := ask(ctx, &pb.KeyExportRequest{Id: id, ToFiles: true})
			switch {
			case errors.Is(err, client.ErrNotFound): // revoked meanwhile
				continue
			case err != nil:
				return nil, fmt.Errorf("key %s: %w", protocol.Quote(id), err)
			case len(resp.GetKeys()) != 1:
				return nil, protocol.Errorf(protocol.Internal, "the response for key %s has %d keys", protocol.Quote(id), len(resp.GetKeys()))
			}
			fetched[id] = resp
		}
		keys = append(keys, fetched[id])
	}
	return keys, nil
}

func encodeIdentities(all, reserved []*pb.Identity, keys []*pb.KeyExportAnswer) ([]byte, error) {
	out := bytes.NewBuffer([]byte{}) // not nil, even for a cluster without keys
	encoder, options := json.NewEncoder(out), protojson.MarshalOptions{UseProtoNames: true}
	for _, x := range all {
		encoded, err := options.Marshal(withoutAdmin(x))
		if err = cmp.Or(err, encoder.Encode(identityLine{Identity: encoded})); err != nil {
			return nil, err
		}
	}
	for _, x := range reserved {
		encoded, err := options.Marshal(x)
		if err = cmp.Or(err, encoder.Encode(identityLine{Reserved: encoded})); err != nil {
			return nil, err
		}
	}
	for _, key := range keys {
		encoded, err := options.Marshal(key.Keys[0])
		if err = cmp.Or(err, encoder.Encode(identityLine{Key: encoded, Secret: key.GetSecret()})); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

// decodeIdentities refuses unknown fields, because one of them may restrict a right.
func decodeIdentities(data []byte) (all []*pb.KeyStandbyRequest, err error) {
	for encoded := range bytes.Lines(data) {
		var line identityLine
		s := &pb.StandbyKey{Key: &pb.KeyInfo{}, Source: exportSource[:]}
		q, isJSON := &pb.KeyStandbyRequest{Standby: s}, json.Unmarshal(encoded, &line) == nil
		switch {
		case isJSON && line.Reserved != nil:
			q.Reserved = &pb.Identity{}
			err = protojson.Unmarshal(line.Reserved, q.Reserved)
		case !isJSON || (line.Identity == nil) == (line.Key == nil):
			err = errors.New("it must be a JSON object with either an identity or a key")
		case line.Key != nil:
			err = protojson.Unmarshal(line.Key, s.Key)
		default:
			s.Identity = &pb.Identity{}
			err = protojson.Unmarshal(line.Identity, s.Identity)
			s.Key.Id = identities.StandbyID(s.Identity.GetId())
		}
		if err != nil {
			return nil, protocol.Errorf(protocol.Unsupported, "cannot read line %d of the export's identities; use the release that wrote it: %w",
				len(all)+1, err)
		}
		q.Secret = line.Secret
		all = append(all, q)
	}
	return all, nil
}

// CompareIdentities describes each key and identity of earlier that later lacks or has changed. Both are results of
// CollectIdentities.
func CompareIdentities(earlier, later []byte) (changes []string, err error) {
	before, err := decodeIdentities(earlier)
	after, laterErr := decodeIdentities(later)
	if err = cmp.Or(err, laterErr); err != nil {
		return nil, err
	}
	byID := map[string]*pb.KeyStandbyRequest{}
	for _, q := range after {
		byID[q.Standby.Key.GetId()] = q
	}
	for _, old := range before {
		key, x := old.Standby.Key, old.Standby.Identity
		title := "key " + strings.TrimSpace(key.GetId()+" "+key.GetName())
		switch now := byID[key.GetId()]; {
		case old.Reserved != nil:
		case x != nil && now.GetStandby().GetIdentity() == nil:
			changes = append(changes, identities.Title(x)+" was deleted")
		case x != nil && !isSameIdentity(x, now.Standby.Identity):
			changes = append(changes, identities.Title(x)+" was changed")
		case now == nil:
			changes = append(changes, title+" was revoked")
		case now.Secret != old.Secret:
			changes = append(changes, title+" was rotated")
		case !proto.Equal(now.Standby.Key.GetVersion(), key.GetVersion()):
			changes = append(changes, title+" was changed")
		}
	}
	return changes, nil
}

// RestoreIdentities creates the identities and access keys that CollectIdentities has returned for an export of these
// buckets. Those that the cluster has changed, revoked or deleted stay so without Overwrite. It is idempotent.
func (p Promoter) RestoreIdentities(ctx context.Context, data []byte, buckets []string) (done []KeyPromotion, err error) {
	c := p.Target
	all, err := decodeIdentities(data)
	if err != nil {
		return nil, err
	}
	replicated, err := forgetKeysOfExports(ctx, c) // of an interrupted import
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(all, func(q *pb.KeyStandbyRequest) bool { return replicated[q.Standby.Key.GetId()] }) {
		return nil, protocol.Errorf(protocol.Conflict,
			"this cluster has replicated the same keys or identities from another site; activate them with `ashlar replicate promote`, and leave out --keys")
	}
	var standby []*pb.StandbyKey
	for _, q := range all {
		switch err := admin.New(c).SetStandbyKey(ctx, q); {
		case err == nil && q.Reserved != nil:
		case err == nil:
			standby = append(standby, q.Standby)
		case !isRefused(err) || q.Reserved != nil:
			return done, err
		default:
			failed := listWaiting([]*pb.StandbyKey{q.Standby})[0]
			failed.Outcome, failed.Why = KeyFailed, err.Error()
			done = append(done, failed)
		}
	}
	more, err := p.promoteKeysOf(ctx, standby, buckets, client.Version{}, nil)
	if err == nil {
		_, err = forgetKeysOfExports(ctx, c)
	}
	return append(done, more...), err
}

// forgetKeysOfExports removes the standby keys that came from an export, and returns the ids of the others.
func forgetKeysOfExports(ctx context.Context, c *client.Client) (others map[string]bool, err error) {
	stored, err := readStandbyKeys(ctx, c)
	others = map[string]bool{}
	for id, s := range stored {
		if !isFromExport(s) {
			others[id] = true
		} else if err := forgetStandbyKey(ctx, c, id); err != nil {
			return nil, err
		}
	}
	return others, err
}

func isFromExport(s *pb.StandbyKey) bool { return bytes.Equal(s.GetSource(), exportSource[:]) }
