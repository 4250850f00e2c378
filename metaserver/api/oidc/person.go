package oidc

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This file determines which claims identify a person. Many providers accept any email address, and only mark it as
// unverified.

const (
	defaultGroupsClaim = "groups"
	userNameClaim      = "preferred_username"
	mailClaim          = "email"
	mailVerifiedClaim  = "email_verified"
)

// verificationClaims say whether the mail address is verified. The second is that of Entra ID.
var verificationClaims = []string{mailVerifiedClaim, "xms_edov"}

// GroupsClaim returns the name of the claim with a person's groups.
func GroupsClaim(p *pb.Provider) string { return cmp.Or(p.GetGroupsClaim(), defaultGroupsClaim) }

func (who *Identity) marksMail(verified bool) bool {
	return who.Claims[mailClaim] != nil && slices.ContainsFunc(verificationClaims, func(name string) bool {
		return slices.ContainsFunc(who.Claims[name], func(value string) bool {
			is, _ := strconv.ParseBool(value)
			return is == verified
		})
	})
}

func (who *Identity) hasUnverifiedMail() bool { return who.marksMail(false) }
func (who *Identity) hasVerifiedMail() bool   { return who.marksMail(true) && !who.hasUnverifiedMail() }

// Names returns the candidate names for a new user, the best first. An unverified email address is never among them.
func (who *Identity) Names(p *pb.Provider) (names []string) {
	claims := []string{cmp.Or(p.GetNameClaim(), userNameClaim)}
	if p.GetNameClaim() == "" && who.hasVerifiedMail() {
		claims = append(claims, mailClaim)
	}
	for _, claim := range claims {
		name := strings.Join(who.Claims[claim], ",")
		if name != "" && (!who.hasUnverifiedMail() || !strings.EqualFold(name, strings.Join(who.Claims[mailClaim], ","))) {
			names = append(names, name)
		}
	}
	return names
}

// VerifiedClaims returns the claims without a mail address that is marked as unverified.
func (who *Identity) VerifiedClaims() map[string][]string {
	claims := maps.Clone(who.Claims)
	if who.hasUnverifiedMail() {
		delete(claims, mailClaim)
	}
	return claims
}

// checkMail refuses an unverified email address if it is among the claims that determine permissions. Omitting it would
// bypass a Deny that names it.
func (who *Identity) checkMail(deciding []string) error {
	if who.hasUnverifiedMail() && slices.Contains(deciding, mailClaim) {
		return refuse("rights depend on the claim %s, and the provider has not verified the address %s; verify it there",
			mailClaim, protocol.Quote(who.Claims[mailClaim][0]))
	}
	return nil
}
