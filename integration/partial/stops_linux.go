package partial

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// errMayNotStop is a no that all ways to ask have given.
var errMayNotStop = errors.New("it may not stop")

// AskToStop asks in every way that exists for h whether it may stop. It returns nil if all say yes, and errMayNotStop if
// all say no.
func (s *Site) AskToStop(st Status, h *Host) error {
	ctx, withdraw := context.WithCancel(s.ctx)
	answers := map[string]error{"service": h.announceStop(ctx)}
	withdraw()
	if h.program == allRoles {
		answers["health check"] = h.checkMaintenance(s.ctx)
	}
	for _, n := range st.Blockservers {
		if s.findHost(n.Address) != h {
			continue
		}
		node := fmt.Sprint(n.Node)
		answers["may-stop "+node] = s.askOperatorsWay("node", "may-stop", node)
		answers["maintenance "+node] = s.askOperatorsWay("node", "maintenance", node)
		if errors.Is(answers["maintenance "+node], errMayNotStop) {
			continue
		}
		if _, err := s.Command("node", "maintenance", node, "--end"); err != nil {
			return err
		}
	}
	var refusals int
	for _, err := range answers {
		switch {
		case errors.Is(err, errMayNotStop):
			refusals++
		case err != nil:
			return fmt.Errorf("not every way gives an answer: %v", answers)
		}
	}
	if refusals > 0 && refusals < len(answers) {
		return fmt.Errorf("the answers differ: %v", answers)
	}
	return answers["service"]
}

func (s *Site) askOperatorsWay(args ...string) error {
	const notYet, never = 4, 13
	_, err := s.findInformant().Ask(args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && (exit.ExitCode() == notYet || exit.ExitCode() == never) {
		return fmt.Errorf("%w: %w", errMayNotStop, err)
	}
	return err
}

// checkMaintenance asks as a script for MinIO does.
func (h *Host) checkMaintenance(ctx context.Context) error {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, h.S3.Endpoint+"/minio/health/cluster?maintenance=true", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Client{Transport: h.S3.HTTP.Transport, Timeout: commandTimeout}).Do(q)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusPreconditionFailed:
		return errMayNotStop
	}
	return errors.New(response.Status)
}

// announceStop sends what `ashlar service` sends before a restart; that command itself needs systemd. The announcement
// lasts until ctx is done.
func (h *Host) announceStop(ctx context.Context) error {
	ofServer, _ := filepath.Glob(h.Dir + "/home/.config/ashlar/.*.d")
	ofRole, _ := filepath.Glob(h.Dir + "/home/.config/ashlar/servers/roles/.*.d")
	folders := slices.Concat(ofServer, ofRole)
	if len(folders) != 1 {
		return fmt.Errorf("%s has the control sockets %v", h.Name, folders)
	}
	// The path may be too long for the address of a socket.
	folder, err := os.Open(folders[0])
	if err != nil {
		return err
	}
	defer folder.Close()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d/socket", folder.Fd()))
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://server/announce-stop", strings.NewReader("{}"))
	if err != nil {
		return err
	}
	q.Header.Set("Ashlar-Hold", "true")
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(q)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	var answer struct{ Why string }
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || answer.Why == "" {
		return err
	}
	return fmt.Errorf("%w: %s", errMayNotStop, answer.Why)
}

// RaceToStop lets all these hosts announce a stop at once, and returns those that get a yes.
func (s *Site) RaceToStop(hosts []*Host) (allowed []string, err error) {
	ctx, withdraw := context.WithCancel(s.ctx)
	defer withdraw()
	answers := make([]error, len(hosts))
	var asking sync.WaitGroup
	for i, h := range hosts {
		asking.Go(func() { answers[i] = h.announceStop(ctx) })
	}
	asking.Wait()
	for i, answer := range answers {
		if answer == nil {
			allowed = append(allowed, hosts[i].Name)
		} else if !errors.Is(answer, errMayNotStop) {
			err = errors.Join(err, answer)
		}
	}
	return allowed, err
}
