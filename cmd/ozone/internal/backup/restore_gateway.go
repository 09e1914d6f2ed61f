// Without --endpoint, a restore of objects finds the running store as other commands do: by its metadata server and
// its admin key. That key cannot sign S3 requests, so the command uploads through a gateway of its own.

package backup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// withOwnGateway calls use with an S3 endpoint of the running store. The gateway checks no signatures, so it listens
// only on a socket in the private folder of the temporary store.
func (r *restoring) withOwnGateway(ctx context.Context, point *backup.Loaded, use func(s3client.Endpoint) error) error {
	settings, err := r.settingsWith(map[string]string{})
	if err != nil {
		return err
	}
	cfg, err := s3g.FromConf(settings)
	if err != nil {
		return err
	}
	state, err := r.running.Client.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	if err != nil {
		return err
	}
	if err := r.checkRunningStoreFits(state, baseOf(point)); err != nil {
		return err
	}
	cfg.ClusterKeys = r.keysOf(state.Gateways, point)
	hasKeys := func(gateway *ompb.AnnounceGateway) bool { return len(gateway.EncryptionKeys) > 0 }
	if slices.ContainsFunc(state.Gateways, hasKeys) {
		cfg.WhyNoKeys = "This command needs the key with which the store encrypts, which in secure mode cannot be " +
			"the demo key. Give it the store's OZONE_SSE_KEYS, or use --endpoint."
	}
	cfg.StaticKMS = !slices.ContainsFunc(state.Gateways, (*ompb.AnnounceGateway).GetHasVault)
	gateway, err := s3g.Handler(cfg, r.running.Client, zerolog.Nop())
	if err != nil {
		return err
	}

	socket := filepath.Join(r.keysDir(), "s3")
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", socket)
	if err != nil {
		return fmt.Errorf("%w: choose another TMPDIR, or use --endpoint", err)
	}
	server := &http.Server{Handler: gateway, ReadHeaderTimeout: time.Minute}
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = server.Serve(listener) }) // the uploads report a failure

	transport := &http.Transport{
		MaxIdleConnsPerHost: restore.Threads, DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}
	// What the account writes belongs to the owner of the bucket.
	err = use(s3client.Endpoint{
		URL: "http://localhost", AccessKey: identity.Account, SecretKey: "unchecked", Transport: transport,
	})
	return errors.Join(err, server.Close())
}

// checkRunningStoreFits keeps the objects of a secure store out of whatever other store happens to run here.
func (r *restoring) checkRunningStoreFits(running *ompb.BackupState, base *backuppb.Point) error {
	isOriginal := running.Cluster == base.Cluster
	address := cli.ForPeople(r.running.om)
	switch {
	case base.Secure && (!isOriginal || !r.running.isSecure):
		return ozerr.New(ozerr.InvalidRequest, "nothing was restored, because the store at %s is not the secure store "+
			"of this backup: start that one, choose it with --om, or name any store with --endpoint", address)
	case !isOriginal:
		fmt.Fprintf(r.Err, "Note: the objects go to the store at %s, which is not the one of this backup.\n", address)
	}
	return nil
}

// keysOf returns encryption keys whose first one is that with which all the gateways encrypt, or nil. With any other
// key, the store could not read the restored objects.
func (r *restoring) keysOf(gateways []*ompb.AnnounceGateway, point *backup.Loaded) *sse.Keyring {
	ofLocalStore, _ := encryptionKeys(r.Session, conf.Default(), r.running.om) // another source may have them
	for _, text := range [][]byte{ofLocalStore, r.configuredKeys, baseOf(point).EncryptionKeys} {
		ring, err := sse.ParseKeyring(text)
		if err != nil {
			continue
		}
		// A secure store's own gateways refuse the demo key too.
		wrapped, id := ring.Wrap(sse.NewDataKey())
		isPublic := r.running.isSecure && ring.IsWrappedByDemoKey(sse.KindS3, id, "" /* context */, wrapped)
		differs := func(gateway *ompb.AnnounceGateway) bool {
			return slices.Index(gateway.EncryptionKeys, ring.Fingerprints()[0]) != 0
		}
		if !isPublic && len(gateways) > 0 && !slices.ContainsFunc(gateways, differs) {
			return ring
		}
	}
	return nil
}
