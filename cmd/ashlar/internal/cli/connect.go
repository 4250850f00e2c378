package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
)

// withAdmin opens an operator's client, runs fn with it and closes it.
func withAdmin(ctx context.Context, a *app.App, fn func(context.Context, *admin.Client) error) error {
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return fn(ctx, admin.New(c))
}

// withClient opens a client, runs fn with it and closes it.
func withClient(cmd *cobra.Command, a *app.App, fn func(*client.Client) error) error {
	c, err := a.OpenClient(cmd.Context())
	if err != nil {
		return err
	}
	defer c.Close()
	return fn(c)
}

// askAdmin is withAdmin for one request with a result.
func askAdmin[T any](ctx context.Context, a *app.App, ask func(*admin.Client) (T, error)) (result T, err error) {
	err = withAdmin(ctx, a, func(_ context.Context, c *admin.Client) (err error) {
		result, err = ask(c)
		return err
	})
	return result, err
}
