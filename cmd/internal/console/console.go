// Package console is Ashlar in the browser, for `ashlar server`, `ashlar dev` and `ashlar console`.
//
// Package web is the framework, and states the invariants. Each other package below has a group of pages, which
// pages.go lists. Pages are html/template, CSS and small JavaScript modules. They are embedded, and need no build step.
//
// This layer may import the layers from recovery down, so it knows nothing of the server.
//
// The tests that open pages are all in this package, so that the cluster that they need is linked once. A package below
// has only the tests of its unexported parts.
package console

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// upkeepEvery is the interval at which Run expires browser sessions and samples space usage.
const upkeepEvery = time.Minute

// Console is an http.Handler with all pages.
type Console struct {
	*web.Server
	cfg     web.Config
	history *overview.History
}

// New makes a console. Close it when it has stopped serving.
func New(cfg web.Config, history *overview.History) (*Console, error) {
	server, err := web.New(cfg, Sections(history)...)
	if err != nil {
		return nil, err
	}
	return &Console{server, cfg, history}, nil
}

// Run removes expired sign-ins and samples the cluster's space usage until ctx is done.
func (c *Console) Run(ctx context.Context) {
	for ok := true; ok; ok = sleep.For(ctx, upkeepEvery) {
		c.EndExpired()
		if err := c.history.NoteSpace(ctx, c.cfg.Client, time.Now()); err != nil {
			c.cfg.Logger.Debug("the console could not save the history of used space, so its forecast may be incomplete", "err", err)
		}
	}
}
