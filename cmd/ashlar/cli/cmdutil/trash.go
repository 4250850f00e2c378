package cmdutil

import (
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
)

// WithFormer adds the option that selects a deleted bucket of the same name, if former is set.
func WithFormer(former bool, opts ...client.Option) []client.Option {
	if former {
		return append(opts, client.Former())
	}
	return opts
}

// NoteFormerTrash tells an operator if the trash of a deleted bucket of the same name has objects under o's prefix.
// Other users may not list that trash and get no note.
func NoteFormerTrash(ctx context.Context, a *app.App, c *client.Client, o location.Object) {
	if o.Bucket == "" {
		return
	}
	if HasDeleted(ctx, c, o, client.Former()) {
		a.Screen.Notef("ashlar: a former bucket %s has left objects in the trash; `ls --deleted`, `undelete` and `trash empty` reach them with --former", o.Bucket)
	}
}

// HasDeleted reports whether the trash has an object at or below o.
func HasDeleted(ctx context.Context, c *client.Client, o location.Object, opts ...client.Option) bool {
	for _, err := range c.ListDeleted(ctx, o.Bucket, append(opts, client.WithPrefix(o.Key), client.WithPageSize(1))...) {
		return err == nil
	}
	return false
}
