package cmdutil

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
)

// WithAdmin opens an operator's client, runs fn with it and closes it.
func WithAdmin(ctx context.Context, a *app.App, fn func(context.Context, *admin.Client) error) error {
	return a.WithClient(ctx, func(c *client.Client) error { return fn(ctx, admin.New(c)) })
}

// WithClient opens a client, runs fn with it and closes it.
func WithClient(cmd *cobra.Command, a *app.App, fn func(*client.Client) error) error {
	return a.WithClient(cmd.Context(), fn)
}

// On returns the RunE of a command that only parses its one argument, and then calls run with a client.
func On[T any](a *app.App, parse func(string) (T, error), run func(context.Context, *client.Client, T) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		parsed, err := parse(args[0])
		if err != nil {
			return err
		}
		return WithClient(cmd, a, func(c *client.Client) error { return run(cmd.Context(), c, parsed) })
	}
}

// OnBucket is On for the name of a bucket.
func OnBucket(a *app.App, run func(context.Context, *client.Client, string) error) func(*cobra.Command, []string) error {
	return On(a, func(arg string) (string, error) { return BucketArgument([]string{arg}), nil }, run)
}

// CallAdmin is WithAdmin for one request with a result.
func CallAdmin[T any](ctx context.Context, a *app.App, ask func(*admin.Client) (T, error)) (result T, err error) {
	err = WithAdmin(ctx, a, func(_ context.Context, c *admin.Client) (err error) {
		result, err = ask(c)
		return err
	})
	return result, err
}
