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

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
)

// reportEvery is the interval at which the gateway reports its problems to om, which forgets them
// after some minutes.
const reportEvery = 5 * time.Minute

// reportProblems sends the problems of this gateway to om, which shows them in the status of the
// cluster. It ignores errors: the next report may succeed.
func (s *Server) reportProblems(ctx context.Context) {
	s.found, s.expiring = s.problems(time.Now()), s.expiringKeys(ctx, time.Now())
	problems := slices.Concat(s.found, s.expiring)
	if len(problems) == 0 && !s.reported {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if s.store.ReportProblems(ctx, "s3g "+s.name()+" "+s.ip(), problems) == nil {
		s.reported = len(problems) > 0
	}
}

// problemsChanged reports whether the last report is outdated, for example because a certificate was replaced. Looking
// at the access keys takes a request to om, so they are only looked at while the report names some.
func (s *Server) problemsChanged(ctx context.Context, now time.Time) bool {
	return !reflect.DeepEqual(s.problems(now), s.found) ||
		(s.expiring != nil && !reflect.DeepEqual(s.expiringKeys(ctx, now), s.expiring))
}

// name returns the address of S3 with the name of this host.
func (s *Server) name() string {
	host, _ := os.Hostname() // "" is good enough
	_, port, _ := net.SplitHostPort(cmp.Or(s.HTTPSAddr(), s.HTTPAddr()))
	return net.JoinHostPort(cmp.Or(s.cfg.Hostname, host), port)
}

// ip tells apart gateways with the same name. It is "" if the gateway listens on all addresses, or on 127.0.0.1.
func (s *Server) ip() string {
	host, _, _ := net.SplitHostPort(cmp.Or(s.HTTPSAddr(), s.HTTPAddr()))
	if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() || host == "127.0.0.1" {
		return ""
	}
	return host
}

// problems returns the problems of this gateway that om cannot detect.
func (s *Server) problems(now time.Time) (all []client.Problem) {
	if file, end := s.front.CertificateExpires(); file != "" && end.Sub(now) < frontend.ExpiryWarning {
		p := client.Problem{
			Kind:    "certificates-expiring",
			Title:   "TLS certificates expire soon",
			Meaning: "After that, clients refuse to connect to these servers.",
			Action:  "Replace the files. Servers load new certificates without a restart.",
			Items: []string{fmt.Sprintf("%s on %s expires %s",
				file, s.name(), humanize.RelTime(end, now, "ago", "from now"))},
		}
		if !end.After(now) {
			p.Error = true
			p.Title, p.Meaning = "TLS certificates have expired", "Clients refuse to connect to these servers."
			p.Items = []string{file + " on " + s.name() + " has expired"}
		}
		all = append(all, p)
	}
	all = slices.Concat(all, s.encryptionProblems(), s.vaultProblems(now), s.loadProblems(now), s.signOnProblems())
	for _, address := range [...]string{s.HTTPAddr(), s.HTTPSAddr()} {
		host, _, err := net.SplitHostPort(address)
		if ip := net.ParseIP(host); s.cfg.Secure || s.cfg.ChosenMode || err != nil || (ip != nil && ip.IsLoopback()) {
			continue
		}
		all = append(all, client.Problem{
			Kind:  "open-mode",
			Title: "Anyone can use this store",
			Meaning: "It is in open mode, and other machines may be able to reach it. " +
				"Any access key can read and delete everything.",
			Action: "Set ozone.security.enabled to true on all servers, and restart them. " +
				"Or, if only people you trust can reach the ports, set it to false, which ends this warning.",
			Items: []string{"S3 at " + address},
		})
	}
	return all
}

// encryptionProblems reports encryption keys that are missing, or would be after a restart.
func (s *Server) encryptionProblems() (all []client.Problem) {
	if missing := s.gateway.encryption.MissingKeys(); len(missing) > 0 {
		p := client.Problem{
			Kind:    "encryption-keys-missing",
			Error:   true,
			Title:   "Keys of encrypted objects are missing",
			Meaning: "Objects that are encrypted with these keys cannot be read or written.",
			Action: "Find a copy of the old key file, and add its lines below those of the present one (sse.key in " +
				"the data folder, or ozone.s3g.sse.key.file). Then restart the gateways.",
		}
		if s.cfg.KMS != nil {
			p.Action = "Check that Vault is unsealed, has these keys, and accepts the gateway's token. " +
				"For keys that are not kept in Vault, do the following. " + p.Action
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
		all = append(all, client.Problem{
			Kind:    "encryption-key-file-changed",
			Title:   "A key file is unreadable, or lacks an encryption key that is in use",
			Meaning: "After a restart, objects that were encrypted with that key could not be read.",
			Action: "Put your copy of the file back. If you have retired the key on purpose, restart the gateway. " +
				"If you have no copy, download the encrypted objects before the gateway stops.",
			Items: []string{s.cfg.ClusterKeysFile + " on " + s.name()},
		})
	}
	return all
}

// vaultProblems reports that the token or the certificate of Vault expires soon.
func (s *Server) vaultProblems(now time.Time) []client.Problem {
	if s.cfg.KMS == nil {
		return nil
	}
	p := client.Problem{
		Kind:    "vault-access-expiring",
		Title:   "Access to Vault is about to end",
		Meaning: "Without Vault, objects with aws:kms cannot be read or written.",
		Action: "Write a new token into the file: a periodic one with Vault's default policy is renewed for ever. " +
			"Replace a certificate in Vault. The gateways need no restart.",
	}
	for _, warning := range s.cfg.KMS.Expiring(now) {
		p.Items = append(p.Items, "on "+s.name()+", "+warning)
	}
	if len(p.Items) == 0 {
		return nil
	}
	return []client.Problem{p}
}

// expiringKeys returns the problem of access keys that expire soon, or have expired lately.
func (s *Server) expiringKeys(ctx context.Context, now time.Time) []client.Problem {
	if !s.cfg.Secure {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	state, err := s.gateway.access.IAM.Directory().State(ctx, 0)
	if err != nil { // om does not respond, and would not take the report
		return s.expiring
	}
	p := client.Problem{
		Kind:    "access-keys-expiring",
		Title:   "Access keys expire soon",
		Meaning: "Programs that use an expired key are refused.",
		Action:  "Give these programs new keys, and delete the old keys. Or change when the keys expire.",
	}
	for _, k := range state.ExpiringAccessKeys(now) {
		verb := "expires"
		if !k.Expires.After(now) {
			p.Title, verb = "Access keys have expired", "expired"
		}
		p.Items = append(p.Items,
			fmt.Sprintf("%s of %s %s on %s", k.ID, k.User, verb, k.Expires.UTC().Format("2006-01-02 15:04 UTC")))
	}
	if len(p.Items) == 0 {
		return nil
	}
	return []client.Problem{p}
}
