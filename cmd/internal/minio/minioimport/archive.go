package minioimport

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

const (
	// maxEntries limits the entries in each file of a MinIO export. maxEntrySize limits the bytes of one entry, and is
	// enough for a group that contains all users.
	maxEntries   = protocol.MaxIdentitiesOfOwner
	maxEntrySize = 8 << 20
	// maxReferences bounds the members of groups and the attached policies, all together.
	maxReferences = 1_000_000

	usersFile = "users.json"
)

// Archive is an export of MinIO's identities. Each of its files is a JSON object with an entry for each name.
type Archive struct {
	policies        map[string]json.RawMessage
	users           map[string]userEntry
	groups          map[string]groupEntry
	serviceAccounts map[string]serviceAccountEntry
	// userPolicies and groupPolicies map names to attached policies. They may include LDAP names, which are absent from
	// the maps users and groups.
	userPolicies, groupPolicies map[string]mappingEntry
	// stsPolicies and stsGroupPolicies are for those who sign in by LDAP or OIDC.
	stsPolicies, stsGroupPolicies map[string]mappingEntry
	unknownFiles                  []string

	references int
}

type userEntry struct {
	SecretKey access.ImportedSecret
	Status    string
}

type groupEntry struct {
	Status  string
	Members []string
}

type serviceAccountEntry struct {
	Parent, Name, Description, Status string
	SecretKey                         access.ImportedSecret
	Groups                            []string
	SessionPolicy                     json.RawMessage
	Expiration                        time.Time
	Claims                            struct {
		Policy   string `json:"sa-policy"`
		LDAPUser string
		Subject  string `json:"sub"`
	}
}

// mappingEntry has the names of policies, with commas between them.
type mappingEntry struct{ Policy string }

// entry is a record in a MinIO export that can count its references to members or policies.
type entry interface{ countReferences() int }

func (userEntry) countReferences() int             { return 0 }
func (g groupEntry) countReferences() int          { return len(g.Members) }
func (s serviceAccountEntry) countReferences() int { return len(s.Groups) }
func (m mappingEntry) countReferences() int        { return strings.Count(m.Policy, ",") + 1 }

func (m mappingEntry) names() (names []string) {
	for name := range strings.SplitSeq(m.Policy, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return sortedSet(names)
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func sortedNames[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func readFiles(files []file) (*Archive, error) {
	export, err := findExport(files)
	if err != nil {
		return nil, err
	}
	a := &Archive{}
	for _, part := range []struct {
		name     string
		optional bool
		read     func(content []byte) error
	}{
		{usersFile, false, entriesInto(a, &a.users)},
		{"policies.json", false, entriesInto(a, &a.policies)},
		{"groups.json", false, entriesInto(a, &a.groups)},
		{"svcaccts.json", false, entriesInto(a, &a.serviceAccounts)},
		{"user_mappings.json", false, entriesInto(a, &a.userPolicies)},
		{"group_mappings.json", false, entriesInto(a, &a.groupPolicies)},
		{"stsuser_mappings.json", true, entriesInto(a, &a.stsPolicies)},
		{"stsgroup_mappings.json", true, entriesInto(a, &a.stsGroupPolicies)},
	} {
		f, found := export[part.name]
		if !found && part.optional {
			continue
		} else if !found {
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"the archive has no %s, so permissions cannot be determined from it; use the whole export", part.name)
		}
		delete(export, part.name)
		content, err := f.read()
		if err != nil {
			return nil, err
		}
		if err := part.read(bytes.TrimPrefix(content, []byte("\uFEFF"))); err != nil {
			return nil, protocol.Errorf(protocol.KindOf(err), "%s in the archive %s", part.name, protocol.AsError(err).Detail)
		}
	}
	a.unknownFiles = sortedNames(export)
	return a, nil
}

// entriesInto returns a function that parses one file of the export into a map. Its errors are worded to follow the
// file's name. They omit package json's messages, which may quote part of a secret.
func entriesInto[E any](a *Archive, into *map[string]E) func([]byte) error {
	return func(content []byte) error {
		*into = map[string]E{}
		return eachEntry(content, func(name string, value json.RawMessage) error {
			var e E
			switch _, twice := (*into)[name]; {
			case twice:
				return protocol.Errorf(protocol.InvalidArgument, "has %s twice; remove one of them", quote(name))
			case len(*into) == maxEntries:
				return protocol.Errorf(protocol.TooLarge, "has more than %d entries, which is the limit of an owner; remove those that nobody uses", maxEntries)
			case len(value) > maxEntrySize:
				return protocol.Errorf(protocol.TooLarge, "has more than %s for %s; remove that entry", text.Size(uint64(maxEntrySize)), quote(name))
			case json.Unmarshal(value, &e) != nil:
				return protocol.Errorf(protocol.InvalidArgument, "has an entry for %s that is not in MinIO's form; export it again", quote(name))
			}
			if e, ok := any(e).(entry); ok {
				a.references += e.countReferences()
			}
			if (*into)[name] = e; a.references > maxReferences {
				return protocol.Errorf(protocol.TooLarge,
					"brings the members of groups and the attached policies to more than %d; remove those that nobody uses", maxReferences)
			}
			return nil
		})
	}
}

func eachEntry(content []byte, use func(name string, value json.RawMessage) error) error {
	if !utf8.Valid(content) || bytes.IndexByte(content, 0) >= 0 {
		return protocol.Errorf(protocol.InvalidArgument, "is not UTF-8; save it in that encoding")
	}
	d := json.NewDecoder(bytes.NewReader(content))
	malformed := func() error {
		line := 1 + bytes.Count(content[:d.InputOffset()], []byte("\n"))
		return protocol.Errorf(protocol.InvalidArgument, "is not one JSON object after byte %d, in line %d; correct it, or export it again",
			d.InputOffset(), line)
	}
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return malformed()
	}
	for d.More() {
		token, err := d.Token()
		name, isName := token.(string)
		var value json.RawMessage
		if err != nil || !isName || d.Decode(&value) != nil {
			return malformed()
		}
		if err := use(name, value); err != nil {
			return err
		}
	}
	if _, err := d.Token(); err != nil {
		return malformed()
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return malformed()
	}
	return nil
}
