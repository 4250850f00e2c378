package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"filippo.io/age"

	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
)

// The age format adds an authentication tag to each chunk.
const ageChunkSize, ageTagSize = 64 << 10, 16

// Keys are the age keys of an export.
type Keys struct {
	Identities []age.Identity
	Recipients []age.Recipient
	// PublicKeys are the recipients as sorted text. The target must not learn them, because they suffice to forge files.
	PublicKeys []string
}

// ReadKeys reads a file of age-keygen. The recipients are those of its identities, and moreRecipients.
func ReadKeys(identityFile string, moreRecipients []string) (*Keys, error) {
	text, err := textfile.Read(identityFile)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--age-identity: %v", err)
	}
	// Keys that were pasted from a password manager often have spaces around them, which age refuses.
	k, lines := &Keys{PublicKeys: trimEach(moreRecipients)}, trimEach(strings.Split(string(text), "\n"))
	// Errors of the parsers are left out, because they may quote a secret.
	if k.Identities, err = age.ParseIdentities(strings.NewReader(strings.Join(lines, "\n"))); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"--age-identity: %s must hold an age identity without a passphrase: a line that begins with AGE-SECRET-KEY-. "+
				"An existing export opens only with its own key, so check the file for typing errors. For a new export, `age-keygen -o FILE` makes one",
			protocol.Quote(identityFile))
	}
	for _, identity := range k.Identities {
		switch identity := identity.(type) {
		case *age.X25519Identity:
			k.PublicKeys = append(k.PublicKeys, identity.Recipient().String())
		case *age.HybridIdentity:
			k.PublicKeys = append(k.PublicKeys, identity.Recipient().String())
		}
	}
	slices.Sort(k.PublicKeys)
	k.PublicKeys = slices.Compact(k.PublicKeys)
	//lint:ignore SA1019 Existing exports have X25519 keys, and the age-keygen of Debian makes no others.
	k.Recipients, err = age.ParseRecipients(strings.NewReader(strings.Join(k.PublicKeys, "\n")))
	if err != nil || len(k.Recipients) != len(k.PublicKeys) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--age-recipient must be a public key that begins with age1, as `age-keygen -y FILE` prints it")
	}
	return k, nil
}

func trimEach(lines []string) (trimmed []string) {
	for _, line := range lines {
		trimmed = append(trimmed, strings.TrimSpace(line))
	}
	return trimmed
}

type encrypted struct {
	Target
	keys *Keys
	// emptySize returns the stored size of an empty file.
	emptySize func() (int64, error)
}

// Encrypt returns a view of t in which every file is an age file without its date. Names stay as they are, and Stat and
// List give the stored size.
func Encrypt(t Target, k *Keys) Target {
	return &encrypted{t, k, sync.OnceValues(func() (int64, error) {
		r, err := age.EncryptReader(strings.NewReader(""), k.Recipients...)
		if err != nil {
			return 0, protocol.Errorf(protocol.InvalidArgument, "the age recipients cannot be used together: %v", err)
		}
		return io.Copy(io.Discard, r)
	})}
}

func (e *encrypted) Put(ctx context.Context, file File, r io.Reader) error {
	overhead, err := e.emptySize()
	if err != nil {
		return err
	}
	ciphertext, err := age.EncryptReader(&checkedReader{ctx: ctx, r: r, file: file}, e.keys.Recipients...)
	if err != nil {
		return err
	}
	if file.Size >= 0 {
		file.Size += overhead + max(file.Size-1, 0)/ageChunkSize*ageTagSize
	}
	return e.Target.Put(ctx, File{Name: file.Name, Size: file.Size, Durable: file.Durable}, ciphertext)
}

func (e *encrypted) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	stored, err := e.Target.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	d := &decrypter{
		shown: fmt.Sprintf("%s in %s", protocol.Quote(name), e.Name()), stored: checkedReader{ctx: ctx, r: stored, file: File{Size: UnknownSize}},
	}
	if d.plaintext, err = age.Decrypt(&d.stored, e.keys.Identities...); err != nil {
		stored.Close()
		return nil, d.explain(err)
	}
	return readCloser{d, stored}, nil
}

// decrypter tells a damaged file from a failed read.
type decrypter struct {
	shown     string
	stored    checkedReader
	plaintext io.Reader
}

func (d *decrypter) Read(p []byte) (int, error) {
	n, err := d.plaintext.Read(p)
	if err != nil && err != io.EOF {
		err = d.explain(err)
	}
	return n, err
}

func (d *decrypter) explain(err error) error {
	if d.stored.hasFailed() {
		return d.stored.err
	}
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return failf(ErrWrongIdentity, "%s is encrypted to another age identity, or its header is damaged; check --age-identity", d.shown)
	}
	return failf(ErrDamaged, "%s is damaged: %.200s", d.shown, err)
}
