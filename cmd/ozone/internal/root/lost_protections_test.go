package root

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func (a *attack) status() advice.Status {
	return advice.Status{Problems: func() (all []*ompb.Problem, _ error) {
		status, err := standalone.ClientOf(a.store).Status(a.Context())
		for _, p := range status.Problems {
			all = append(all, &ompb.Problem{Kind: p.Kind, Action: p.Action})
		}
		return all, err
	}}
}

func TestStatusNamesEndedKeysOfRoot(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	for _, key := range []string{"one", "two", "unknown"} {
		a.need(a.mc(a.root, "admin user svcacct add store admin --secret-key key-secret --access-key "+key))
	}
	a.changePassword("second-password")
	a.status().Follow(t, advice.Quotes{"root-keys-ended": "svcacct enable ALIAS KEY..."}, func() {
		a.need(a.mc(a.root, "admin user svcacct enable store one two"))
		a.need(a.mc(a.root, "admin user svcacct rm store unknown"))
	})
	a.need(a.query(signer{AccessKey: "two", Secret: "key-secret"}, "sts", "GetCallerIdentity"))
}

func TestForgetHTTPS(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	if err := iam.NewDirectory(standalone.ClientOf(a.store), time.Now).ExpectHTTPS(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	a.changePassword(a.root.Secret) // only a restart
	a.status().Follow(t, advice.Quotes{"https-lost": "ozone admin forget-https"}, func() {
		a.operator().ozone("admin forget-https", "", 0, "does not expect HTTPS")
	})
}
