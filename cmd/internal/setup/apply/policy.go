package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// maxPolicyFile bounds the file of a policy, which may be in UTF-16.
const maxPolicyFile = 4 * access.MaxPolicySize

// ReadPolicy resolves the argument of a policy flag: a file, literal JSON, or none, which yields "". Its error
// describes the accepted values.
func ReadPolicy(value string) (string, error) {
	switch {
	case strings.EqualFold(value, none):
		return "", nil
	case strings.HasPrefix(strings.TrimSpace(value), "{"):
		return value, nil
	}
	text, err := readPolicyFile(value)
	if err != nil {
		err = fmt.Errorf("a file with a policy, or %s: %w", none, err)
	}
	return text, err
}

// readPolicyFile refuses an empty file, so that a script which has failed to write it removes no policy.
func readPolicyFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxPolicyFile+1))
	switch text := textfile.Decode(content); {
	case err != nil:
		return "", err
	case len(content) > maxPolicyFile:
		return "", fmt.Errorf("%s is too large; a policy must be at most %d bytes long", path, access.MaxPolicySize)
	case strings.TrimSpace(text) == "":
		return "", fmt.Errorf("%s is empty", path)
	default:
		return text, nil
	}
}

// policyCheck is access.ParseKeyPolicy, or access.ParseBucketPolicy for one bucket.
type policyCheck func([]byte) (*access.Policy, error)

// parse reads the value of policy: none, a string with JSON, or the policy itself in YAML.
func (check policyCheck) parse(n node) (string, error) {
	var w jsonWriter
	lineOf := func(line int) int { return w.lines[min(line, len(w.lines))-1] }
	switch {
	case n.isEmpty():
		return "", n.errorf("the value is missing; write %s to remove the policy", none)
	case n.Kind != yaml.ScalarNode:
		if err := w.write(n, "", ""); err != nil {
			return "", err
		}
	case strings.EqualFold(n.Value, none):
		return "", nil
	case !strings.HasPrefix(strings.TrimSpace(n.Value), "{"):
		return "", n.errorf("the value must be the policy itself, or %s; for a file, write policy-file", none)
	default:
		w.WriteString(n.Value)
		if lineOf = func(int) int { return n.Line }; n.Style == yaml.LiteralStyle {
			lineOf = func(line int) int { return n.Line + line }
		}
	}
	_, err := check([]byte(w.String()))
	if refused := new(access.PolicyError); errors.As(err, &refused) {
		return "", node{&yaml.Node{Line: lineOf(refused.Line)}, n.name}.errorf("%s", refused.Reason)
	}
	return w.String(), n.locate(err)
}

// parseFile returns a function that reads the value of policy-file.
func (check policyCheck) parseFile(around Surroundings) func(node) (string, error) {
	return parseWith(func(path string) (string, error) {
		text, err := readPolicyFile(around.locate(path))
		if err != nil {
			return "", protocol.Errorf(protocol.InvalidArgument, "%w", err)
		}
		_, err = check([]byte(text))
		return text, err
	})
}

// jsonWriter converts YAML into JSON with one value per line. lines maps each JSON line to its YAML line, for error
// messages.
type jsonWriter struct {
	strings.Builder
	lines []int
}

// write emits n as JSON, preceded by its key if it is a member of an object. Scalars become strings, which a policy
// accepts everywhere.
func (w *jsonWriter) write(n node, indent, name string) error {
	w.lines = append(w.lines, n.Line)
	w.WriteString(indent + name)
	var entries []entry
	var err error
	brackets := "[]"
	switch n.Kind {
	case yaml.MappingNode:
		brackets = "{}"
		entries, err = n.entries()
	case yaml.SequenceNode:
		for _, item := range n.items() {
			entries = append(entries, entry{value: item})
		}
	default:
		text, err := n.text()
		w.WriteString(quoteJSON(text))
		return err
	}
	w.WriteByte(brackets[0])
	for i, e := range entries {
		if i > 0 {
			w.WriteByte(',')
		}
		w.WriteByte('\n')
		at, name := len(w.lines), ""
		if e.key.Node != nil {
			name = quoteJSON(e.key.Value) + ": "
		}
		if err := w.write(e.value, indent+" ", name); err != nil {
			return err
		}
		if e.key.Node != nil {
			w.lines[at] = e.key.Line
		}
	}
	w.WriteByte(brackets[1])
	return err
}

func quoteJSON(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted)
}

// policySettings are the two ways to give the bucket of this name a policy. They come after the other settings,
// because the public access block may refuse a policy.
func policySettings(name string, around Surroundings) []row[bucket] {
	check := policyCheck(func(text []byte) (*access.Policy, error) { return access.ParseBucketPolicy(text, name) })
	return []row[bucket]{
		policyRow{setting[bucket, string]{"policy", check.parse, report.PolicyText, bucket.policy, bucket.setPolicy, bucket.refuseMistake}, name},
		policyRow{
			setting[bucket, string]{"policy-file", check.parseFile(around), report.PolicyText, bucket.policy, bucket.setPolicy, bucket.refuseMistake}, name,
		},
	}
}

// policyRow is the setting for a bucket policy. It also reports the policy's warnings.
type policyRow struct {
	setting[bucket, string]
	bucket string
}

func (r policyRow) want(n node) (wanted[bucket], error) {
	text, err := r.parse(n)
	if err != nil {
		return wanted[bucket]{}, err
	}
	w := r.wantValue(n, text)
	for _, warning := range WarnOfBucketPolicy(text, r.bucket) {
		w.warnings = append(w.warnings, "the policy of bucket "+r.bucket+": "+warning)
	}
	return w, nil
}

func (b bucket) refuseMistake(_ context.Context, _, next string) (string, error) {
	policy, _ := access.ParseBucketPolicy([]byte(next), b.name) // nil for none
	if err := policy.Check(); err != nil {
		return protocol.AsError(err).Detail, nil
	}
	return "", nil
}

// WarnOfBucketPolicy returns the warnings about a bucket policy, or nil if the policy is invalid.
func WarnOfBucketPolicy(text, bucket string) []string {
	if policy, err := access.ParseBucketPolicy([]byte(text), bucket); err == nil && policy.Check() == nil {
		return policy.Warnings()
	}
	return nil
}

// WarnOfKeyPolicy returns the warnings of a policy, and offers the translation if MinIO would read it differently.
func WarnOfKeyPolicy(policy *access.Policy) []string {
	warnings := policy.Warnings()
	if policy.DiffersInMinIO() {
		warnings = append(warnings, "if the policy was written for MinIO, `ashlar key translate FILE` prints one with the same meaning")
	}
	return warnings
}

// checkPolicy refuses two policies for one bucket.
func (b wantedBucket) checkPolicy() error {
	if file := findWanted(b.settings, "policy-file"); file.text != "" && findWanted(b.settings, "policy").text != "" {
		return file.at.errorf("a bucket must not have both policy and policy-file; remove one of them")
	}
	return nil
}

func (b bucket) policy(ctx context.Context) (string, error) {
	return b.client.BucketPolicy(ctx, b.name)
}

func (b bucket) setPolicy(_ context.Context, text string) error {
	b.draft.AddSetting(client.PolicySetting(text))
	return nil
}

// parseOwnerAndPolicy reads the owner and the policy of an access key. A field that the setup file omits stays nil.
func (k *wantedKey) parseOwnerAndPolicy(fields map[string]node, around Surroundings) error {
	check := policyCheck(access.ParseKeyPolicy)
	for _, f := range []struct {
		name  string
		to    **string
		parse func(node) (string, error)
	}{{"owner", &k.owner, expect(bucketsetting.ParseOwner)}, {"policy", &k.policy, check.parse}, {"policy-file", &k.policy, check.parseFile(around)}} {
		n, named := fields[f.name]
		if !named {
			continue
		}
		if *f.to != nil {
			return n.errorf("a key must not have both policy and policy-file; remove one of them")
		}
		value, err := f.parse(n)
		if *f.to = &value; err != nil {
			return err
		}
	}
	return nil
}
