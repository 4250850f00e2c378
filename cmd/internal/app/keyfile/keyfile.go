// Package keyfile reads one access key from a file, in any of the formats that users and their tools commonly write:
//
//	aws_access_key_id = ID          the credentials file of aws, with or without a [section]
//	export AWS_ACCESS_KEY_ID="ID"   a .env file, or lines for a shell, cmd or PowerShell
//	AWS_ACCESS_KEY_ID: ID           YAML
//	ID:SECRET                       what `ashlar key create --save` writes
//
// If the file lacks AWS's variable names, those of MinIO, rclone and s3cmd are tried (otherNames).
//
// A value may be in quotes, and a comment may follow it after a space. Other lines are ignored.
// Where the tools that read such a file disagree about a value, Parse fails instead of guessing. No error shows a value.
package keyfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

const (
	// maxSize is the maximum size of a key file, in bytes. It is generous, because a .env file may hold many other
	// settings.
	maxSize = 1 << 20

	idName, secretName = "aws_access_key_id", "aws_secret_access_key"
	tokenName          = "aws_session_token"
)

// Key is an access key and its secret.
type Key struct{ ID, Secret string }

// otherNames are the names that other programs have for the id and the secret, in the order in which they are tried.
var otherNames = [][2]string{
	{"minio_root_user", "minio_root_password"},
	{"minio_access_key", "minio_secret_key"},
	{"ashlar_server_access_key", "ashlar_server_secret_key"},
	{"access_key_id", "secret_access_key"},
	{"access_key", "secret_key"},
}

// Format returns the content of a file with the key, whose secret must have only letters, digits and underscores.
func (k Key) Format() string {
	if access.CheckID(k.ID) == nil {
		return k.ID + ":" + k.Secret + "\n"
	}
	return fmt.Sprintf("%s=%s\n%s=%s\n", idName, k.ID, secretName, k.Secret)
}

// Read returns the key in a file. Its errors are InvalidArgument and name the file.
func Read(path string) (Key, error) { return readFile(path, Parse) }

// ReadFrom is Read for a stream. name is for errors.
func ReadFrom(name string, r io.Reader) (Key, error) { return read(name, r, Parse) }

// ReadToken returns the session token that belongs to the key in a file.
func ReadToken(path string) (string, error) {
	return readFile(path, func(content []byte) (string, error) {
		found, err := settings{idName, tokenName, map[string]setting{}}.read(textfile.Decode(content))
		if errors.Is(err, errNoKey) {
			err = fmt.Errorf("the key is temporary, so the file also needs a line %s = TOKEN", tokenName)
		}
		return found.Secret, err
	})
}

// ReadSecret returns the only line of a file that has a secret alone, as Docker and Kubernetes mount them.
func ReadSecret(path string) (string, error) {
	return readFile(path, func(content []byte) (string, error) {
		secret := strings.TrimSpace(textfile.Decode(content))
		if secret == "" || strings.Contains(secret, "\n") {
			return "", errors.New("the file must have one line, with the secret alone")
		}
		return secret, nil
	})
}

func readFile[T any](path string, parse func([]byte) (T, error)) (value T, err error) {
	f, err := os.Open(path)
	if err != nil {
		return value, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	defer f.Close()
	return read(path, f, parse)
}

func read[T any](name string, r io.Reader, parse func([]byte) (T, error)) (value T, err error) {
	content, err := io.ReadAll(io.LimitReader(r, maxSize+1))
	if err == nil && len(content) > maxSize {
		err = fmt.Errorf("a key file must be at most %d bytes long", maxSize)
	}
	if err == nil {
		value, err = parse(content)
	}
	if err != nil {
		return value, protocol.Errorf(protocol.InvalidArgument, "%s: %w", name, err)
	}
	return value, nil
}

var (
	// assignment matches the variable name at the start of a line, with an optional prefix such as export.
	assignment = regexp.MustCompile(`(?i)^(?:export\s+|set\s+|\$env:|-\s+)?(\w+)[\s\pZ]*[=:]`)
	// nextAssignment matches a further variable assignment on the same shell line, as in the line that `ashlar dev`
	// prints.
	nextAssignment = regexp.MustCompile(`;?\s+((?:export\s+)?[A-Z][A-Z0-9_]*=)`)
	comment        = regexp.MustCompile(`[\s\pZ][#;]`)
	variable       = regexp.MustCompile(`\$[{(]|^\$[A-Z_][A-Z0-9_]*$`)
)

// setting is a value of the file, and where it is.
type setting struct {
	value         string
	line, section int
}

// settings has the id and the secret by their names.
type settings struct {
	idName, secretName string
	found              map[string]setting
}

var errNoKey = fmt.Errorf("the file needs a line %s = NAME and a line %s = SECRET, or only one line ID:SECRET", idName, secretName)

// Parse returns the key in the content of a file.
func Parse(content []byte) (Key, error) {
	text := textfile.Decode(content)
	for _, names := range append([][2]string{{idName, secretName}}, otherNames...) {
		s := settings{names[0], names[1], map[string]setting{}}
		if key, err := s.read(text); len(s.found) > 0 || !errors.Is(err, errNoKey) {
			return key, err
		}
	}
	// An imported key id has no fixed format, so accept ID:SECRET only if it is the file's entire content and has no
	// white space. That rules out YAML, which has a space after the colon.
	line := strings.TrimSpace(text)
	if id, secret, _ := strings.Cut(line, ":"); id != "" && secret != "" && !strings.Contains(id, "=") &&
		!strings.HasPrefix(secret, "//") && !strings.ContainsFunc(line, unicode.IsSpace) {
		return Key{id, secret}, nil
	}
	return Key{}, errNoKey
}

func (s settings) read(text string) (Key, error) {
	at := setting{}
	for line := range strings.Lines(text) {
		at.line++
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "[") {
			at.section++
		} else if err := s.readLine(line, at); err != nil {
			return Key{}, fmt.Errorf("line %d: %w", at.line, err)
		}
	}
	id, secret := s.found[s.idName], s.found[s.secretName]
	switch {
	case id.value == "" || secret.value == "":
		return Key{}, errNoKey
	case id.section != secret.section:
		return Key{}, fmt.Errorf("the id in line %d and the secret in line %d are in different sections; name a file with one key", id.line, secret.line)
	}
	return Key{id.value, secret.value}, nil
}

func (s settings) readLine(line string, at setting) error {
	// In a credentials file, a value may contain spaces. On a shell line, a space may instead start another assignment.
	forShell := false
	for line != "" {
		match := assignment.FindStringSubmatch(line)
		if match == nil {
			return nil
		}
		name := strings.ToLower(match[1])
		forShell = forShell || match[1] != name || strings.HasPrefix(line, "export")
		value, rest, err := cutValue(line[len(match[0]):], forShell)
		switch {
		case name == s.idName || name == s.secretName:
			if err == nil {
				err = s.set(name, value, at)
			}
		case access.CheckID(match[1]) == nil:
			if err == nil {
				err = errors.Join(s.set(s.idName, match[1], at), s.set(s.secretName, value, at))
			}
		default:
			err = nil // The other settings are not ours to judge.
		}
		if err != nil {
			return err
		}
		line = rest
	}
	return nil
}

func (s settings) set(name, value string, at setting) error {
	if !utf8.ValidString(value) || strings.ContainsFunc(value, func(c rune) bool { return c != '\t' && !unicode.IsGraphic(c) }) {
		return fmt.Errorf("%s has an invisible character, or is not UTF-8; type it again", name)
	}
	if old := s.found[name]; old.value != "" {
		if old.value != value {
			return fmt.Errorf("the file has several keys: line %d has another %s; name a file with one", old.line, name)
		}
		return nil
	}
	at.value = value
	s.found[name] = at
	return nil
}

// closingQuotes includes typographic quotes, which editors and chat programs insert automatically.
var closingQuotes = map[rune]string{'"': `"`, '\'': "'", '“': "”", '‘': "’"}

// cutValue returns the value at the start of text, and the assignments that follow it.
func cutValue(text string, forShell bool) (value, rest string, err error) {
	opening, width := utf8.DecodeRuneInString(strings.TrimSpace(text))
	if closing, quoted := closingQuotes[opening]; quoted {
		if value, text, quoted = strings.Cut(strings.TrimSpace(text)[width:], closing); !quoted {
			return "", "", errors.New("the quote before the value is not closed; add the closing quote")
		}
		if opening == '"' && strings.Contains(value, `\`) {
			return "", "", errors.New("programs read a backslash in double quotes differently; put the value in single quotes")
		}
		if text, rest = cutTail(text, forShell); text != "" && text != ";" && text[0] != '#' {
			return "", "", errors.New("text follows the closing quote; remove it, or begin a comment with #")
		}
	} else if value, rest = cutTail(text, forShell); forShell {
		value = strings.TrimSuffix(value, ";")
	}
	if forShell && opening != '\'' && variable.MatchString(value) {
		return "", "", errors.New("the value names a variable, which Ashlar does not expand; write the value itself, in single quotes if it has a $")
	}
	return value, rest, nil
}

// cutTail returns text up to a comment or to the next assignment, and the assignments from there on.
func cutTail(text string, forShell bool) (head, rest string) {
	head = text
	if at := comment.FindStringIndex(head); at != nil {
		head = head[:at[0]]
	}
	if at := nextAssignment.FindStringSubmatchIndex(head); at != nil && forShell && (at[0] > 0 || !isPadding(text[at[3]:])) {
		head, rest = head[:at[0]], text[at[2]:]
	}
	return strings.TrimSpace(head), rest
}

// isPadding reports whether the first word of text consists only of Base64 padding. In NAME = ABC==, this keeps ABC=
// from being read as another assignment.
func isPadding(text string) bool {
	word, _, _ := strings.Cut(text, " ")
	return strings.Trim(word, "=") == ""
}
