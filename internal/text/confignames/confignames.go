// Package confignames makes an error name the setting that its reader can change. For a program that uses the SDK, that is
// a field of client.Config. For the `ashlar` command, it is a flag.
//
// Servers cannot tell the two apart, and name the flags. So the SDK rewords what they say, unless the process has
// called [KeepFlags].
package confignames

import (
	"strings"
	"sync/atomic"

	"github.com/ashlar/ashlar/protocol"
)

var keepsFlags atomic.Bool

// KeepFlags declares that this process is the command. Errors are then left as they are.
func KeepFlags() { keepsFlags.Store(true) }

// advice has pairs of a phrase for the command and one for the SDK. Released servers send some of them, so those must stay.
var advice = strings.NewReplacer(
	"log in with ashlar login, or name a certificate with --tls-cert, --tls-key and --tls-ca",
	"set Config.TLS to a certificate, such as the one that `ashlar login` saves",

	"specify one with --tls-cert, --tls-key and --tls-ca", "set Config.TLS",
	"name one with --use-key, or in the certificate", "set Config.Key",
	"an admin key (--use-key)", "an admin key in Config.Key",
	"start it with --tls-cert, --tls-key and --tls-ca", "leave Config.TLS empty, or give the server a certificate",
	"may have been started without --tls-cert", "may not use TLS, and then Config.TLS must be empty",
	"give the id of the cluster you mean", "set Config.Cluster to the id of the one that you mean",
	"TLS needs --tls-cert, --tls-key and --tls-ca", "Cert, Key and CA must all be set",
	"missing: --tls-cert", "missing: Cert",
	"missing: --tls-key", "missing: Key",
	"missing: --tls-ca", "missing: CA",
	", --tls-key", ", Key",
	", --tls-ca", ", CA",
)

// Reword returns err with advice that names fields instead of flags.
func Reword(err error) error { return replaceDetail(err, advice.Replace) }

// InField is Reword for an error about one field, whose name it puts in front.
func InField(field string, err error) error {
	return replaceDetail(err, func(detail string) string {
		return "Config." + field + ": " + advice.Replace(strings.TrimPrefix(detail, field+": "))
	})
}

func replaceDetail(err error, replace func(string) string) error {
	e, ok := err.(*protocol.Error)
	if !ok || keepsFlags.Load() {
		return err
	}
	reworded := *e
	reworded.Detail = replace(e.Detail)
	return &reworded
}
