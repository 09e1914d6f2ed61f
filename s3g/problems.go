package s3g

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
)

const (
	// reportEvery is the interval at which the gateway looks for all its problems.
	reportEvery = 5 * time.Minute
	// repeatEvery is the interval at which it repeats present problems, because a new leader does not know them.
	repeatEvery = 10 * time.Second
)

// reportProblems sends the problems of this gateway to om, which shows them in the status of the
// cluster. It ignores errors: the next report may succeed.
func (s *Server) reportProblems(ctx context.Context) {
	s.lastProblems = s.problems(time.Now())
	s.lastExpiringKeys = s.expiringKeys(ctx, time.Now())
	found := slices.Concat(s.lastProblems, s.lastExpiringKeys)
	if len(found) == 0 && !s.omListsProblems { // an empty report only serves to withdraw an earlier one
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := s.store.ReportProblems(ctx, "s3g "+s.name()+" "+s.ip(), found)
	if err == nil {
		s.omListsProblems = len(found) > 0
	}
}

// problemsChanged reports whether the last report is outdated, for example because a certificate was replaced. Looking
// at the access keys takes a request to om, so they are only looked at while the report names some.
func (s *Server) problemsChanged(ctx context.Context, now time.Time) bool {
	if !reflect.DeepEqual(s.problems(now), s.lastProblems) {
		return true
	}
	return s.lastExpiringKeys != nil && !reflect.DeepEqual(s.expiringKeys(ctx, now), s.lastExpiringKeys)
}

// name returns the address of S3 with the name of this host.
func (s *Server) name() string {
	host, _ := os.Hostname() // "" is good enough
	_, port, _ := net.SplitHostPort(cmp.Or(s.HTTPSAddr(), s.HTTPAddr()))
	return net.JoinHostPort(cmp.Or(s.cfg.Hostname, host), port)
}

// ip returns the IP address on which the gateway listens, which serves to tell apart gateways with the same name. It
// returns "" for the wildcard address and for 127.0.0.1, which any gateway might use.
func (s *Server) ip() string {
	host, _, _ := net.SplitHostPort(cmp.Or(s.HTTPSAddr(), s.HTTPAddr()))
	ip := net.ParseIP(host)
	isSpecific := ip != nil && !ip.IsUnspecified()
	if !isSpecific || host == "127.0.0.1" {
		return ""
	}
	return host
}

// problems returns the problems of this gateway that om cannot detect.
func (s *Server) problems(now time.Time) (all []problems.Found) {
	if file, end := s.front.CertificateExpires(); file != "" && end.Sub(now) < frontend.ExpiryWarning {
		kind := problems.CertificatesExpired
		when := "has expired"
		if end.After(now) {
			kind = problems.CertificatesExpiring
			when = "expires " + humanize.RelTime(end, now, "ago", "from now")
		}
		all = append(all, problems.Found{Kind: kind, Items: []string{file + " on " + s.name() + " " + when}})
	}
	all = slices.Concat(all, s.encryptionProblems(), s.vaultProblems(now), s.loadProblems(now), s.signOnProblems())
	all = append(all, s.gateway.accessLogs.Deliveries.Problems(s.name())...)
	if s.audit != nil {
		all = append(all, s.audit.Deliveries.Problems(s.name())...)
	}
	if regressions := s.regressions.Load(); regressions != nil {
		all = append(all, *regressions...)
	}
	return all
}

// encryptionProblems reports encryption keys that are missing, or would be after a restart.
func (s *Server) encryptionProblems() (all []problems.Found) {
	if missing := s.gateway.encryption.MissingKeys(); len(missing) > 0 {
		p := problems.Found{Kind: problems.EncryptionKeysMissing}
		if s.cfg.KMS != nil {
			p.AdviceBefore = problems.Say("Check that Vault is unsealed, has these keys, and accepts the " +
				"gateway's token. For keys that are not kept in Vault, do the following.")
		}
		for _, id := range missing {
			item := fmt.Sprintf("key %s on %s", id, s.name())
			if reasons := s.gateway.encryption.WhyMissing(id); len(reasons) > 0 {
				item += ": " + strings.Join(reasons, "; ")
			}
			p.Items = append(p.Items, item)
		}
		all = append(all, p)
	}
	if s.gateway.encryption.FileLacksKeys() {
		all = append(all, problems.Found{
			Kind:  problems.EncryptionKeyFileChanged,
			Items: []string{s.cfg.ClusterKeysFile + " on " + s.name()},
		})
	}
	return all
}

// vaultProblems reports that the token or the certificate of Vault expires soon.
func (s *Server) vaultProblems(now time.Time) []problems.Found {
	if s.cfg.KMS == nil {
		return nil
	}
	p := problems.Found{Kind: problems.VaultAccessExpiring}
	for _, warning := range s.cfg.KMS.Expiring(now) {
		p.Items = append(p.Items, "on "+s.name()+", "+warning)
	}
	if len(p.Items) == 0 {
		return nil
	}
	return []problems.Found{p}
}

// expiringKeys returns the problem of access keys that expire soon, or have expired lately.
func (s *Server) expiringKeys(ctx context.Context, now time.Time) []problems.Found {
	if isOpenMode := !s.cfg.Secure; isOpenMode {
		return nil // any credentials are accepted
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	const anyVersion = 0 // a state that is a few seconds old will do
	state, err := s.gateway.access.IAM.Directory().State(ctx, anyVersion)
	if err != nil {
		// om does not respond. Repeat the result that reportProblems saved last time, so that the outage does not look
		// like a change of the problem.
		return s.lastExpiringKeys
	}
	p := problems.Found{Kind: problems.AccessKeysExpiring}
	for _, k := range state.ExpiringAccessKeys(now) {
		verb := "expires"
		if !k.Expires.After(now) {
			verb = "expired"
		}
		p.Items = append(p.Items,
			fmt.Sprintf("%s of %s %s on %s", k.ID, k.User, verb, k.Expires.UTC().Format("2006-01-02 15:04 UTC")))
	}
	if len(p.Items) == 0 {
		return nil
	}
	return []problems.Found{p}
}
