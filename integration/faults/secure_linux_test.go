package faults

import (
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The only user in secure mode.
const (
	user   = "faults"
	secret = "not-a-secret-but-long-enough"
)

// createSecure is create for secure mode, in which the client needs a user.
func (t *trial) createSecure() {
	t.must(t.cluster.OM.Start())
	t.insist(func() error {
		if _, _, err := t.client.send(http.MethodGet, "/", "", nil, http.StatusForbidden); err != nil {
			return err
		}
		return t.createUser()
	})
	t.client.s3.Sign = s3raw.SignAs(user, secret)
	t.insist(t.client.createBucket)
	t.change(3)
}

// createUser also finds the admin key. The disk with the fault may have none, or that of a start that has failed.
func (t *trial) createUser() (err error) {
	request := &ompb.GetSecret{Name: user, Action: ompb.GetSecret_SET, Secret: secret}
	for disk := range 6 {
		path := filepath.Join(t.injector.root, fmt.Sprint("disk", disk+1), adminkey.FileName)
		if t.adminKey, err = adminkey.Read(path); err != nil {
			continue
		}
		if _, err = t.submit(ompb.New(request), 15*time.Second); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w: %v", errRefused, err)
}
