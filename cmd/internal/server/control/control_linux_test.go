package control

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestACommandReachesTheServerBesideItsLogin(t *testing.T) {
	login := filepath.Join(t.TempDir(), strings.Repeat("long", 40))
	var s Server
	Handle(&s, "/half", func(_ context.Context, n int) (int, error) {
		if n%2 == 1 {
			return 0, protocol.Errorf(protocol.PreconditionFailed, "%d is odd", n)
		}
		return n / 2, nil
	})
	if err := s.Listen(login); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Dir(socketOf(login))); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the folder of the socket: %v, %v", info, err)
	}
	var half int
	if err := Call(t.Context(), login, "/half", 8, &half); err != nil || half != 4 {
		t.Errorf("half of 8 is %d: %v", half, err)
	}
	for _, c := range []struct {
		path    string
		request any
		want    protocol.Kind
	}{{"/half", 7, protocol.PreconditionFailed}, {"/half", "eight", protocol.InvalidArgument}, {"/third", 9, protocol.Unsupported}} {
		if err := Call(t.Context(), login, c.path, c.request, &half); protocol.KindOf(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
	Handle(&s, "/move", func(_ context.Context, to string) (string, error) { return to, s.Listen(to) })
	if err := Call(t.Context(), login, "/move", login+"2", &login); err != nil {
		t.Errorf("a command that moves the login: %v", err)
	}
	s.Close()
	if err := Call(t.Context(), login, "/half", 8, &half); !errors.Is(err, ErrNoServer) {
		t.Errorf("after Close: %v", err)
	}
}

func TestAHeldCommandLastsAsLongAsItsCaller(t *testing.T) {
	login := filepath.Join(t.TempDir(), "login")
	commands := make(chan context.Context, 1)
	var s Server
	Handle(&s, "/hold", func(ctx context.Context, _ struct{}) (bool, error) {
		commands <- ctx
		return true, nil
	})
	if err := s.Listen(login); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var isDone bool
	ctx, release := context.WithCancel(t.Context())
	defer release()
	if err := Hold(ctx, login, "/hold", struct{}{}, &isDone); err != nil || !isDone {
		t.Fatal(isDone, err)
	}
	held := <-commands
	if err := Call(t.Context(), login, "/hold", struct{}{}, &isDone); err != nil {
		t.Fatal(err)
	}
	<-(<-commands).Done()
	if held.Err() != nil {
		t.Fatal("the command has ended with its result")
	}
	release()
	<-held.Done()
}
