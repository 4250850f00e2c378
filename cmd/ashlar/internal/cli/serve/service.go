package serve

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// settingsFolder, disksFolder and blockUser are those of the units in deploy/systemd.
	settingsFolder = "/etc/ashlar"
	disksFolder    = "/srv/ashlar/"
	blockUser      = "ashlar-block"

	// maxServiceWait bounds the wait for a service to serve, and maxInvitationWait that for the tokens of a new cluster.
	maxServiceWait    = 2 * time.Minute
	maxInvitationWait = 15 * time.Second
	// pollServiceEvery is the pause between two looks at a service.
	pollServiceEvery = 200 * time.Millisecond
)

var serviceRoles = []string{"metaserver", "blockserver", "s3"}

// ServiceCommand returns `ashlar service`.
func ServiceCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "service (metaserver | blockserver | s3) [FLAG...]",
		Short: "Set up and start one role as a systemd service",
		Long: "service takes the flags of `ashlar metaserver`, `ashlar blockserver` or `ashlar s3`, and stores them in\n" +
			"/etc/ashlar/ROLE.env. Other settings in that file stay. It then starts or restarts the unit ashlar-ROLE,\n" +
			"enables it at boot, and waits until it serves. Run it as root, after installing the package.\n\n" +
			"--bootstrap and --token are kept only until it serves. A disk of --data that is mounted below /srv/ashlar\n" +
			"is given to the service's user. If the server fails, service shows its log and restores the settings.",
		Example: "  ashlar service metaserver --listen 10.0.0.1 --require-keys --bootstrap\n" +
			"  ashlar service blockserver --data /srv/ashlar/disk1/blocks --listen 10.0.0.4 --join 10.0.0.1:7430 --token ashlar-join.…\n" +
			"  ashlar service s3 --cache 1GiB",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(serviceRoles, args[0]) {
				return protocol.Errorf(protocol.InvalidArgument, "the role must be metaserver, blockserver or s3, not %s", protocol.Quote(args[0]))
			}
			role, _, err := cmd.Root().Find(args[:1])
			if err != nil {
				return err
			}
			if slices.Contains(args, "--help") || slices.Contains(args, "-h") {
				return role.Help()
			}
			wanted, err := parseServiceFlags(role, args[1:])
			if err != nil {
				return err
			}
			s := &roleService{app: a, role: role.Name(), unit: systemdUnit("ashlar-" + role.Name()), wanted: wanted}
			return s.setUp(cmd.Context())
		},
	}
	cmd.Flags().SetInterspersed(false)
	return cmd
}

// roleService is one run of `ashlar service`.
type roleService struct {
	app    *app.App
	role   string
	unit   systemdUnit
	wanted serviceSettings
	// began is when the unit was started. Its log counts from then.
	began time.Time
}

func (s *roleService) file() string { return filepath.Join(settingsFolder, s.role+".env") }

func (s *roleService) setUp(ctx context.Context) error {
	before, err := os.ReadFile(s.file())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return protocol.Errorf(protocol.PreconditionFailed,
			"%s does not exist; install the package, or run systemd/install of the archive", s.file())
	case err != nil:
		return protocol.Errorf(protocol.PreconditionFailed, "%w; run this as root", err)
	}
	former, err := s.unit.show(ctx)
	if err != nil {
		return err
	}
	if err := prepareDisks(ctx, s.wanted.get(s.role, "data")); err != nil {
		return err
	}
	if err := s.start(ctx, string(before)); err != nil {
		return s.undo(context.WithoutCancel(ctx), err, before, former)
	}
	if _, err := systemctl(ctx, "enable", string(s.unit)); err != nil {
		return err
	}
	switch err := s.awaitServing(ctx); {
	case errors.Is(err, errServiceEnded):
		return s.undo(context.WithoutCancel(ctx), err, before, former)
	case err != nil:
		return err
	}
	if err := s.store(string(before), "bootstrap", "token"); err != nil {
		return err
	}
	return s.report(ctx)
}

// store writes the wanted settings over those in before, and leaves out some flags.
func (s *roleService) store(before string, without ...string) error {
	settings := slices.Clone(s.wanted)
	for _, flag := range without {
		settings = settings.withRemoved(s.role, flag)
	}
	if err := durablefile.Replace(s.file(), []byte(settings.applyTo(before))); err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return nil
}

// start restarts the unit with the wanted settings. It leaves no --bootstrap behind: with that, a machine that has lost
// its folder could begin a second cluster.
func (s *roleService) start(ctx context.Context, before string) error {
	if err := s.store(before); err != nil {
		return err
	}
	s.began = time.Now()
	if _, err := systemctl(ctx, "restart", string(s.unit)); err != nil {
		return errServiceEnded
	}
	return s.store(before, "bootstrap")
}

var errServiceEnded = errors.New("the server has ended")

// awaitServing returns errServiceEnded if the process that runs now ends.
func (s *roleService) awaitServing(ctx context.Context) error {
	var last unitState
	for deadline := time.Now().Add(maxServiceWait); time.Now().Before(deadline); {
		now, err := s.unit.show(ctx)
		switch hasRestarted := last.invocation != "" && now.invocation != last.invocation; {
		case err != nil:
			return err
		case !now.isActive || hasRestarted:
			return errServiceEnded
		case now.status == "serving":
			return nil
		case now.status != last.status:
			s.app.Screen.Notef("%s: %s", s.unit, now.status)
		}
		last = now
		if !sleep.For(ctx, pollServiceEvery) {
			return ctx.Err()
		}
	}
	return protocol.Errorf(protocol.Unavailable, "%s is %s. It keeps trying; `ashlar doctor` and `journalctl -u %[1]s` say more", s.unit, last.status)
}

// undo brings back the former settings and the state of the unit, after a start that has failed.
func (s *roleService) undo(ctx context.Context, cause error, before []byte, former unitState) error {
	_, err := systemctl(ctx, "stop", string(s.unit))
	s.app.Screen.Notef("%s", s.unit.readLog(ctx, s.began))
	err = errors.Join(err, durablefile.Replace(s.file(), before))
	if err == nil && !former.isEnabled {
		_, err = systemctl(ctx, "disable", string(s.unit))
	}
	if err == nil && former.isActive {
		_, err = systemctl(ctx, "start", string(s.unit))
	}
	if err != nil {
		return protocol.Errorf(protocol.PreconditionFailed, "%s did not start: %w. Going back has failed too; check %s: %w", s.unit, cause, s.file(), err)
	}
	return protocol.Errorf(protocol.PreconditionFailed, "%s did not start: %w. Its log is above, and its settings are as before", s.unit, cause)
}

// serviceStarted is the JSON output of `ashlar service`.
type serviceStarted struct {
	Unit     string `json:"unit"`
	Settings string `json:"settings"`
	// Invitation has the lines that add the other servers to a new cluster.
	Invitation string `json:"invitation,omitempty"`
}

func (s *roleService) report(ctx context.Context) error {
	started := serviceStarted{Unit: string(s.unit), Settings: s.file()}
	if s.wanted.get(s.role, "bootstrap") == "true" {
		started.Invitation = s.awaitInvitation(ctx)
		if started.Invitation == "" {
			s.app.Screen.Notef("ashlar: warning: the metaserver has printed no join tokens; its cluster is not new, or has no CA. `ashlar token create` makes them")
		}
	}
	if s.app.Screen.JSON {
		return s.app.Screen.PrintJSON(started)
	}
	s.app.Screen.Printf("%s serves, and starts at boot. Its settings are in %s.\n%s", s.unit, s.file(), started.Invitation)
	return nil
}

// awaitInvitation returns what printInvitation has written to the journal, with lines that set up services; or "".
func (s *roleService) awaitInvitation(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, maxInvitationWait)
	defer cancel()
	for {
		invitation := findInvitation(s.unit.readLog(ctx, s.began))
		if invitation != "" || !sleep.For(ctx, pollServiceEvery) {
			return invitation
		}
	}
}

var asService = strings.NewReplacer(
	"  ashlar metaserver --dir DIR", "  ashlar service metaserver",
	"  ashlar blockserver --data DIR", "  ashlar service blockserver --data "+disksFolder+"DISK/blocks",
	"  ashlar s3", "  ashlar service s3",
)

// findInvitation returns "" unless the log has a whole invitation.
func findInvitation(log string) (invitation string) {
	start := strings.Index(log, "The cluster runs.")
	if start < 0 || !strings.Contains(log[start:], "  ashlar login ") {
		return ""
	}
	for line := range strings.Lines(log[start:] + "\n") {
		isLogLine := strings.HasPrefix(line, "time=") || strings.HasPrefix(line, "{")
		if !isLogLine && !strings.HasPrefix(line, "Started ") {
			invitation += asService.Replace(line)
		}
	}
	return "\n" + invitation
}

// prepareDisks gives the mounted disks of --data to the blockserver's user. A mount point without its disk stays root's,
// so that the server cannot fill the system disk if a mount fails.
func prepareDisks(ctx context.Context, data string) error {
	if data == "" {
		return nil
	}
	dirs, err := parseDataDirs(strings.Split(data, ","))
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		if !filepath.IsAbs(dir.Path) {
			return protocol.Errorf(protocol.InvalidArgument, "--data must be an absolute path, such as %sdisk1/blocks, not %s", disksFolder, dir.Path)
		}
		place := filepath.Clean(dir.Path)
		if _, err := os.Stat(place); err != nil {
			place = filepath.Dir(place)
		}
		if disk := findDisk(place, disksFolder); disk != "" {
			if _, err := runProgram(ctx, "chown", "-h", blockUser, disk); err != nil {
				return err
			}
		}
		if _, err := runProgram(ctx, "runuser", "-u", blockUser, "--", "test", "-w", place); err != nil {
			return refuseFolder(place)
		}
	}
	return nil
}

// findDisk returns the mount point that dir leads to, or "" unless that is below parent. The blockserver's user can
// replace a folder on its disk by a link to any other file system.
func findDisk(dir, parent string) string {
	dir, dirErr := filepath.EvalSymlinks(dir)
	parent, parentErr := filepath.EvalSymlinks(parent)
	if dirErr != nil || parentErr != nil || !strings.HasPrefix(dir, parent+string(filepath.Separator)) {
		return ""
	}
	if isDisk, _ := mount.IsPoint(dir); !isDisk {
		return ""
	}
	return dir
}

// refuseFolder offers to give only a folder directly in disksFolder to the blockserver's user. Any other may be one of
// the system, such as /var/lib.
func refuseFolder(dir string) error {
	next := "mount the disk there, and name a folder on it, such as " + disksFolder + "disk1/blocks"
	if filepath.Dir(dir) == filepath.Clean(disksFolder) {
		next = "mount the disk, or if this folder needs none, run `" + advice.Join("install", "-d", "-o", blockUser, dir) + "`"
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"%s is not a disk that is mounted below %s, and %s cannot write to it; %s", dir, disksFolder, blockUser, next)
}
