//go:build scenarios

package dist_test

import (
	"regexp"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestExportTimer follows docs/operate/export.md.
func TestExportTimer(t *testing.T) {
	ctx := begin(t)
	tier.NeedProgram(t, "dpkg")
	m := boot(ctx, t, 1)[0]
	m.must("dpkg --install /dist/*.deb; echo ASHLAR_SERVER_LISTEN=$1 >>/etc/ashlar/server.env; systemctl start ashlar-server", m.address)
	m.awaitServing("ashlar-server")
	m.write("sea.jpg")
	token := regexp.MustCompile(`ashlar-join\S+`).FindString(m.must(asOperator + "token create --role admin"))
	m.must("runuser -u ashlar-export -- ashlar login $1:7430 --token $2", m.address, token)
	m.must("install -d -o ashlar-export /mnt/usb/ashlar; echo TARGET=/mnt/usb/ashlar >>/etc/ashlar/export.env")
	m.must("systemctl start ashlar-export && systemctl enable --now ashlar-export.timer")
	m.must(asOperator + "get photos/sea.jpg - | cmp - /mnt/usb/ashlar/photos/sea.jpg")
	m.expect(asOperator+"status -o json", `"every_ms": ?86400000`)
	m.expect("systemctl list-timers", "ashlar-export.service")
	m.must("dpkg --remove ashlar && ! systemctl is-active ashlar-export.timer")
}
