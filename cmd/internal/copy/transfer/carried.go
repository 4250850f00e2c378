package transfer

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CopyObject copies one object, or moves it if path is carry.Move. It also returns the source's properties that were
// not preserved, as far as the client may read both objects.
func CopyObject(
	ctx context.Context, c *client.Client, path *carry.Path, from client.Source, bucket, name string, opts ...client.Option,
) (client.Object, []*carry.VersionProperty, error) {
	do := c.Copy
	if path == carry.Move {
		do = c.Move
	}
	// Ignore the error: if the stat fails permanently, the copy fails too, with a better message.
	source, _ := statSource(ctx, c, from)
	made, err := do(ctx, from, bucket, name, opts...)
	atRisk := findAtRisk(path, source)
	if err != nil || len(atRisk) == 0 {
		return made, nil, err
	}
	target, err := c.Stat(ctx, bucket, name, client.IfVersion(made.Version))
	return made, slices.DeleteFunc(atRisk, func(p *carry.VersionProperty) bool {
		if err != nil { // The key may not read the copy, or that was replaced. Only the verdict is known.
			return path.Version[p].Fate != carry.LeftOut
		}
		if hides(source, p) { // A copy never gets the lock of its source.
			return p == carry.ACL && (target.ACLHidden || p.Has(target))
		}
		return p.Same(source, target)
	}), nil
}

// previewCopy returns the properties that a copy into the bucket would lose, except those that depend on the caller or
// on the bucket's history.
func previewCopy(ctx context.Context, c *client.Client, from client.Source, bucket string) ([]*carry.VersionProperty, error) {
	source, err := statSource(ctx, c, from)
	keepsAccess := from.Bucket == bucket && from.At.IsZero()
	return slices.DeleteFunc(findAtRisk(carry.Copy, source), func(p *carry.VersionProperty) bool {
		switch p {
		case carry.Tags:
			return !source.TagsHidden
		case carry.ACL:
			return keepsAccess && !losesPublicGrant(ctx, c, source)
		}
		return p == carry.Owner && keepsAccess
	}), err
}

func losesPublicGrant(ctx context.Context, c *client.Client, o client.Object) bool {
	if !slices.ContainsFunc(o.ACL, func(e client.ACLEntry) bool { return e.Grantee == protocol.Everybody || e.Grantee == protocol.AnyKey }) {
		return false
	}
	kind := carry.KindOf(carry.PublicAccessBlock)
	b, err := c.Bucket(ctx, o.Bucket, client.WithSettings(kind))
	setting, _ := b.Setting(kind)
	var block pb.PublicAccessBlock
	return err == nil && block.UnmarshalVT(setting.Value) == nil && block.GetBlockPublicAcls()
}

// LeftOutOfFile returns the properties that an object would lose if it were downloaded and uploaded again under this
// name.
func LeftOutOfFile(o client.Object, name string) []*carry.VersionProperty {
	o.UserMetadata = maps.Clone(o.UserMetadata)
	for _, key := range []string{localfs.KeyType, localfs.KeyMode, localfs.KeyModified, localfs.KeySparse, localfs.KeyRcloneTime} {
		delete(o.UserMetadata, key)
	}
	implied := ContentType(name)
	withoutCharset, _, _ := strings.Cut(implied, ";")
	// The last three content types are defaults that S3 clients send when they know no type, so dropping them loses
	// nothing.
	if slices.Contains([]string{implied, withoutCharset, "application/octet-stream", "binary/octet-stream", "application/x-directory"}, o.ContentType) {
		o.ContentType = ""
	}
	return findAtRisk(carry.Download, o)
}

func statSource(ctx context.Context, c *client.Client, from client.Source) (client.Object, error) {
	source, err := c.Stat(ctx, from.Bucket, from.Name, client.WithVersionID(from.VersionID), client.At(from.At))
	if !from.At.IsZero() && source.VersionID != "" { // A read of the past shows no lock.
		current, _ := c.Stat(ctx, from.Bucket, from.Name, client.WithVersionID(source.VersionID))
		source.Lock, source.LockHidden = current.Lock, current.LockHidden
	}
	return source, err
}

// findAtRisk returns the properties of source that this kind of copy does not always preserve.
func findAtRisk(path *carry.Path, source client.Object) []*carry.VersionProperty {
	return slices.DeleteFunc(path.Version.With(carry.Conditional, carry.LeftOut), func(p *carry.VersionProperty) bool {
		return !p.Has(source) && !hides(source, p)
	})
}

func (m *mover) countLeftOut(properties []*carry.VersionProperty) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leftOut = carry.Count(m.leftOut, properties)
}

// hides reports whether o has the property p, but the access key may not read it. An unreadable object lock is assumed
// to be a retention.
func hides(o client.Object, p *carry.VersionProperty) bool {
	return p == carry.ACL && o.ACLHidden || p == carry.Retention && o.LockHidden && o.Lock == client.Lock{}
}

// NoteLeftOut prints a line for each property that a copy or restore did not preserve.
func NoteLeftOut(a *app.App, path *carry.Path, counts client.LeftOut) {
	printLeftOut(a, "left out", path, counts)
}

// PreviewLeftOut is NoteLeftOut for a dry run.
func PreviewLeftOut(a *app.App, path *carry.Path, counts client.LeftOut) {
	printLeftOut(a, "would leave out", path, counts)
}

func printLeftOut(a *app.App, verb string, path *carry.Path, counts client.LeftOut) {
	for _, sentence := range path.DescribeLeftOut(verb, counts) {
		a.Screen.Notef("ashlar: %s", sentence)
	}
}
