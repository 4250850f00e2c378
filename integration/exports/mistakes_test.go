//go:build scenarios

package exports_test

import (
	"testing"
)

func TestMistakesInARestore(t *testing.T) {
	s := newShell(t)
	s.check(s.put("2024/sea.jpg", 10))
	s.run("mkdir -p usb/site visible; ashlar export usb/site --keys --allow-unencrypted; cp -r usb/site/* visible")
	for _, command := range []string{"ashlar import ", "ashlar export verify ", "ashlar heal --from-export "} {
		for _, path := range []string{"usb", "usb/site/photos/2024", "usb/site/photos/2024/sea.jpg", "usb/site/typo"} {
			s.expect(3, command+path, `/usb/site" has an export`)
		}
		s.expect(3, command+"usb/typo", "there is no folder", "disk is mounted")
		s.expect(3, command+"visible", `hidden folder \.ashlar`)
	}
	s.expect(2, "ashlar heal --from-export ''", "but is empty")
	s.expect(2, "ashlar import usb/site photos --keys", "--all-keys")
	s.expect(3, "ashlar import usb/site fotos", "it has photos")
	s.run("ashlar import usb/site ashlar://photos --all-keys")

	s.run("ashlar user create ann; ashlar export usb/site --keys --allow-unencrypted; ashlar export usb/site")
	s.expect(4, "ashlar import usb/site --keys", "--accept-old-keys to take those of run 2")
	s.run("ashlar import usb/site --keys --accept-old-keys", "importing run 3", "those of run 2", "user ann")

	s.run("cp -r usb/site copy; mkdir copy/lost+found; find copy -type d -exec touch {}/.DS_Store ';'")
	s.run("find copy -exec touch -d 2001-01-01 {} +; ashlar export verify copy")
	s.checkRestore("copy")
}
