package apply

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These environment variables give a server its initial access key. They have no flags, because all users of a machine
// can see a command line.
const (
	AccessKeyVariable = "ASHLAR_SERVER_ACCESS_KEY"
	SecretKeyVariable = "ASHLAR_SERVER_SECRET_KEY"
)

// FirstKeyGrants returns the grants of a server's first key. As the root key of other stores does, it lets an S3 client use
// and configure all buckets.
func FirstKeyGrants() []*pb.Grant { return []*pb.Grant{{Verbs: uint32(access.All | access.Special)}} }

// Sources are the flags and variables with which a server is set up. Zero fields ask for nothing.
type Sources struct {
	// KeyFile, or AccessKey and SecretKey, give a key that may do everything with all buckets and objects.
	KeyFile              string
	AccessKey, SecretKey string
	Buckets              []string
	// Code is the erasure code for new buckets, as for ParseNewBuckets.
	Code string
	// File is the path of a YAML setup file, in the format that Parse reads.
	File string
	// Env looks a variable up, as os.LookupEnv does.
	Env func(name string) (string, bool)
}

// Load reads and checks a server's setup flags, variables and file. It needs no cluster, so a server calls it before it
// touches a disk. If several sources define the same bucket or key, the file takes precedence.
func Load(from Sources) (s *Setup, err error) {
	s = &Setup{}
	if from.File != "" {
		if s, err = ReadFile(from.File, from.Env); err != nil {
			return nil, invalid("--setup", err)
		}
	}
	if from.Code != "" {
		code, err := ParseNewBuckets(from.Code)
		if err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "--code must be %w", err)
		}
		if findWanted(s.cluster, "code").name == "" {
			s.cluster = append(s.cluster, newBucketsSetting().wantValue(node{}, code))
		}
	}
	for _, name := range from.Buckets {
		if name = strings.TrimSpace(name); name == "" || slices.ContainsFunc(s.buckets, func(b wantedBucket) bool { return b.name == name }) {
			continue
		}
		if err := s3.CheckBucketName(name); err != nil {
			return nil, invalid("--buckets", err)
		}
		s.buckets = append(s.buckets, wantedBucket{name: name, isOfFlag: true})
	}
	key, err := from.readKey()
	if err != nil || key.ID == "" {
		return s, err
	}
	s.firstKey = key.ID
	first := wantedKey{name: setupkey.FirstName, id: key.ID, secret: access.ImportedSecret(key.SecretText()), grants: FirstKeyGrants(), onlyNew: true}
	if at := slices.IndexFunc(s.keys, func(k wantedKey) bool { return k.id == first.id }); at < 0 {
		s.keys = append(s.keys, first)
	} else if k := &s.keys[at]; k.secret == "" {
		k.secret = first.secret
	} else if k.secret != first.secret {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--setup: the key %s has another secret there than in --key-file or %s; give it only once",
			key.ID, SecretKeyVariable)
	}
	return s, nil
}

// readKey returns the server's initial access key, or the zero Key if none was given.
func (from Sources) readKey() (access.Key, error) {
	found, source := keyfile.Key{ID: from.AccessKey, Secret: from.SecretKey}, AccessKeyVariable+" and "+SecretKeyVariable
	var err error
	switch {
	case from.KeyFile != "" && found != keyfile.Key{}:
		return access.Key{}, protocol.Errorf(protocol.InvalidArgument, "give the first key either with --key-file or with %s, not both", source)
	case from.KeyFile != "":
		source = "--key-file"
		found, err = keyfile.Read(from.KeyFile)
	case found == keyfile.Key{}:
		return access.Key{}, nil
	case found.ID == "" || found.Secret == "":
		return access.Key{}, protocol.Errorf(protocol.InvalidArgument, "set both %s, or neither", source)
	}
	if err != nil {
		return access.Key{}, invalid(source, err)
	}
	key, err := access.NewKey(found.ID, found.Secret)
	if err != nil {
		return access.Key{}, invalid(source, err)
	}
	return key, nil
}

func invalid(source string, err error) error {
	return protocol.Errorf(protocol.InvalidArgument, "%s: %s", source, protocol.AsError(err).Detail)
}

// HasKey reports whether s names a key that is not revoked.
func (s *Setup) HasKey() bool {
	return slices.ContainsFunc(s.keys, func(k wantedKey) bool { return !k.isRevoked })
}

// ListKeyIDs returns the ids of the keys that would be the same in any store which s is applied to.
func (s *Setup) ListKeyIDs() (ids []string) {
	for _, k := range s.keys {
		if k.id != "" && !k.isRevoked {
			ids = append(ids, k.id)
		}
	}
	return ids
}
