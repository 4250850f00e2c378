package blockserver

import (
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/blockserver/internal/folders"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
)

// Run starts a server. It returns nil when ctx is done, and an error when the server cannot continue. It waits for
// requests in progress, but aborts them after drainTimeout, which is no error.
//
// Unlike Start, it follows the disks (package folders). When one arrives or has to be closed, it closes the server and
// starts another at the same address. Config.OnReady and Config.Beside are called for each.
func Run(ctx context.Context, cfg Config) error {
	checked := cfg
	if err := checked.checkValues(); err != nil {
		return err
	}
	choices := []folders.Choice{{Dirs: cfg.Data, Format: cfg.Format}}
	hasRealFolders := !slices.ContainsFunc(cfg.Data, func(d store.Dir) bool { return d.FS != nil })
	if hasRealFolders && !cfg.ReadOnly {
		cfg.folders = folders.New(folders.Config{Dirs: cfg.Data, Format: cfg.Format, RootKey: cfg.Keys.Root, Logger: checked.Logger})
		var err error
		if choices, err = cfg.folders.ChooseAtStart(ctx); err != nil {
			return err
		}
	}
	for {
		s, err := startWithFirst(ctx, cfg, choices)
		if err != nil {
			return err
		}
		cfg.Listener, cfg.Listen = nil, s.Addr()
		change, err := s.runUntilChange(ctx)
		closeErr := s.drain(ctx)
		if change == nil || ctx.Err() != nil {
			return errors.Join(err, closeErr)
		}
		choices = cfg.folders.ChooseAgain(change)
		if len(choices) == 0 {
			return protocol.Errorf(protocol.Disk, "no data folder has a disk of this node any more; mount them, and start the server again")
		}
		s.cfg.Logger.Info("the node starts again, because its disks have changed", "close_error", closeErr)
	}
}

// startWithFirst starts a server with the first choice that works.
func startWithFirst(ctx context.Context, cfg Config, choices []folders.Choice) (s *Server, err error) {
	for i, choice := range choices {
		cfg.Data, cfg.Format = choice.Dirs, choice.Format
		if s, err = Start(ctx, cfg); err == nil || ctx.Err() != nil {
			break
		}
		if i+1 < len(choices) && cfg.Logger != nil {
			cfg.Logger.Error("a disk that has just arrived cannot be used; the node runs without it", "error", err)
		}
	}
	return s, err
}

// runUntilChange returns the next folders, or why the server cannot continue, or neither when ctx is done.
func (s *Server) runUntilChange(ctx context.Context) (*folders.Change, error) {
	changes := make(chan *folders.Change, 1)
	if set := s.cfg.folders; set != nil {
		set.NoteOpened(s.store)
		// A look at a disk that hangs must not delay the end, so nothing waits for this.
		go func() { changes <- set.AwaitChange(s.life, s.store, s.mayCloseDisk) }()
	}
	for ready := s.ready; ; ready = nil {
		select {
		case <-ready:
			if s.cfg.OnReady != nil {
				s.background.Go(s.cfg.OnReady)
			}
		case change := <-changes:
			return change, nil
		case err := <-s.failed:
			return nil, err
		case <-ctx.Done():
			return nil, nil
		}
	}
}

// mayCloseDisk reports whether every block can be read without this failed disk. Until then it stays open, because some
// of its files may still be readable.
func (s *Server) mayCloseDisk(ctx context.Context, disk protocol.ID) bool {
	return s.isRetired(disk) && s.checkLastCopies(ctx, disk) == nil
}

// drain closes the server. It aborts the requests that take longer than drainTimeout.
func (s *Server) drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	err := s.Close(ctx)
	if errors.Is(s.cut, context.DeadlineExceeded) {
		s.cfg.Logger.Warn("requests in progress were aborted at shutdown", "after", drainTimeout)
		return s.lost
	}
	return err
}
