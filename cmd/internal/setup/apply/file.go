package apply

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

// maxEntries is the maximum number of entries in one section of a setup file, such as buckets or keys.
const maxEntries = 1000

// Setup is the desired state of a cluster.
type Setup struct {
	Source Source
	// firstKey is the id of the key that a server is started with, or "".
	firstKey string

	cluster  []wanted[*cluster]
	buckets  []wantedBucket
	keys     []wantedKey
	webhooks []WebhookChange
	// identities are in dependency order: each refers only to identities earlier in the list.
	identities []wantedIdentity
	limits     []wantedLimit
}

// Surroundings has the directory and the environment in which a file's references to secrets are resolved.
type Surroundings struct {
	// Dir is where relative paths begin.
	Dir string
	// Env looks a variable up, as os.LookupEnv does.
	Env func(name string) (string, bool)
}

// ReadFile is Parse for the file at path. Relative paths in it begin at its folder. Without the field source, the path
// identifies it.
func ReadFile(path string, env func(string) (string, bool)) (*Setup, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	defer f.Close()
	s, err := Parse(path, f, Surroundings{filepath.Dir(path), env})
	if err == nil {
		s.Source.Name = cmp.Or(s.Source.Name, IdentifyFile(path))
	}
	return s, err
}

// Parse reads and checks a whole file. Its errors are InvalidArgument, begin with name, and name the line.
func Parse(name string, file io.Reader, around Surroundings) (*Setup, error) {
	s := &Setup{}
	content, err := readLimited(file)
	if err == nil {
		err = s.parse(textfile.Decode(content), around)
	}
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s: %w", name, err)
	}
	return s, nil
}

func readLimited(file io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(file, config.MaxFileSize+1))
	if err == nil && len(content) > config.MaxFileSize {
		err = fmt.Errorf("larger than %d bytes", config.MaxFileSize)
	}
	return content, err
}

func (s *Setup) parse(text string, around Surroundings) error {
	root, err := config.DecodeYAML([]byte(text))
	if err != nil {
		return err
	}
	if root == nil {
		return errors.New("the file is empty; it needs a section, such as buckets, keys, users or cluster")
	}
	if err := checkExpanded(root, 0, new(maxExpanded)); err != nil {
		return err
	}
	entries, err := newNode(root, "top level").entries()
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e entry) bool { return strings.HasPrefix(e.key.Value, extensionPrefix) })
	known := []string{"buckets", "keys", "cluster", "webhooks", "limits"}
	for _, kind := range identitysetting.All {
		known = append(known, kind.Plural)
	}
	sections, err := selectFields(entries, append(known, "source"))
	if err == nil {
		err = parseField(sections, "source", &s.Source.Name, node.word)
	}
	if n, ok := sections["cluster"]; ok && err == nil {
		s.cluster, err = parseCluster(n)
	}
	if n, ok := sections["webhooks"]; ok && err == nil {
		s.webhooks, err = parseWebhooks(n, around)
	}
	if n, ok := sections["buckets"]; ok && err == nil {
		s.buckets, err = parseBuckets(n, around)
	}
	if err == nil {
		s.identities, err = parseIdentities(sections, around)
	}
	if n, ok := sections["keys"]; ok && err == nil {
		s.keys, err = parseKeys(n, around)
	}
	if n, ok := sections["limits"]; ok && err == nil {
		err = s.parseLimits(n)
	}
	return err
}

// limitedEntries is entries for a section with at most maxEntries.
func (n node) limitedEntries() ([]entry, error) {
	entries, err := n.entries()
	if len(entries) > maxEntries {
		return nil, n.errorf("a file must have at most %d entries in this section, not %d; split it", maxEntries, len(entries))
	}
	return entries, err
}
