package server

import "context"

// loadRootKey sets the keys of the machine. A key service may be down for long, and no disk opens without it.
func (s *runningServer) loadRootKey(ctx context.Context, address string) error {
	if s.cfg.Machine.Keys.Root != nil {
		return nil
	}
	load := func(ctx context.Context) (err error) {
		s.cfg.Machine.Keys, err = s.cfg.RootKey.Load(ctx, s.logger)
		return err
	}
	if s.cfg.RootKey.Command == "" {
		return load(ctx)
	}
	return s.waitBehindPlaceholder(ctx, address, load)
}
