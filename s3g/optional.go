package s3g

import (
	"iter"
	"maps"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/mini-ozone/mini-ozone/s3g/accesslog"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/imported"
	"github.com/mini-ozone/mini-ozone/s3g/minio/admin"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
	"github.com/mini-ozone/mini-ozone/s3g/veeam"
	"github.com/mini-ozone/mini-ozone/s3g/website"
)

// optionalServices are the parts of the gateway that the operations of S3 do not know. This file joins them to
// the gateway, and routes.go contains their routes.
type optionalServices struct {
	minIO      *admin.Service
	websites   *website.Service
	accessLogs *accesslog.Service

	replication    *replication.Service
	replicationAPI replication.Operations
}

// withOptionalObjects returns a store that also serves Veeam's documents, and in which imported versions keep their
// dates and ids.
func withOptionalObjects(store storage.Store) storage.Store {
	return &imported.Store{Store: &veeam.Store{Store: store}}
}

// maxScrapes is how many requests for metrics are answered at the same time. Others get 503.
const maxScrapes = 4

// newOptionalServices returns the parts of a gateway that plain S3 does not need: MinIO's admin API, websites, access
// logs and replication. They build on the other services of g, which must exist already.
func newOptionalServices(g *gateway) optionalServices {
	metrics := promhttp.HandlerFor(append(prometheus.Gatherers{g.metrics.registry}, g.cfg.Metrics...),
		promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes})
	replicator := &replication.Service{
		// g.history.Store is the plain store, without the .snapshot/ folders that g.store adds.
		Store: g.history.Store, Encryption: g.encryption, Memory: g.cfg.Memory, Log: g.log,
		Authorities: g.cfg.Authorities, Transport: g.cfg.Transport,
	}
	return optionalServices{
		minIO: admin.New(admin.Options{
			Store: g.store, Access: g.access, S3: g, Metrics: metrics, Region: g.cfg.Region, Domains: g.cfg.Domains,
			Replication: replicator, Memory: g.cfg.Memory, LargeResponseMemory: g.admission.ReportMemory(),
		}),
		websites:   website.New(g.objects),
		accessLogs: accesslog.NewService(g.store, g.access, g.encryption),

		replication:    replicator,
		replicationAPI: replication.Operations{Store: g.store, Access: g.access, Service: replicator},
	}
}

// isImport reports whether r imports a version from another store.
func isImport(r *http.Request) bool { return imported.IsImport(r.Header) }

// adminOperations returns the paths of the operations of MinIO's admin API.
func adminOperations() iter.Seq[string] { return maps.Keys(admin.Operations()) }
