// Package api implements the operations that the web console needs beyond S3 and IAM: the state of the cluster,
// sizes and quotas, zip downloads, and signing in through an identity provider. They respond with JSON.
package api

import (
	"errors"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/console/loadchart"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Service handles these operations.
type Service struct {
	Store      storage.Store
	Access     *access.Control
	Encryption *encryption.Service
	Load       *loadchart.History // nil without a server

	StartCommand, CommandPrefix, CommandOM string // as in the configuration of the gateway
}

// GetClusterStatus handles GET ?ozone-status: what "ozone admin status" shows, the servers, and the
// load of this gateway.
func (c *Service) GetClusterStatus(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	status, err := c.Store.Status(r.Context())
	if err != nil {
		return err
	}
	nodes, err := c.Store.ListNodes(r.Context())
	if err != nil {
		return err
	}
	roles, err := c.Store.Roles(r.Context())
	if err != nil {
		return err
	}
	return request.WriteJSON(w, map[string]any{
		"Status": status, "Datanodes": nodes, "OMs": roles.Roles, "Load": c.Load.Hour(), "Day": c.Load.Day(),
		"Version": version.Get().Version, "HasBackup": status.HasBackup(),
		"StartCommand": c.StartCommand, "CommandPrefix": c.CommandPrefix, "CommandOM": c.CommandOM,
	})
}

// ChangeDisks handles POST ?ozone-disks, which changes the disks of a store that runs on several disks of one machine.
// The parameter "add" is the folder of a new disk, and "remove" names a disk to take out.
func (c *Service) ChangeDisks(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	// The store refuses a folder that contains other files or is not on a separate disk. Only the command
	// "ozone admin disk" can override that check.
	const force = false
	err := c.Store.ChangeDisks(r.Context(), r.Query.Get("add"), r.Query.Get("remove"), force)
	if errors.Is(err, ozerr.NotSupported) {
		return s3err.InvalidRequest.Withf("This store is not on several disks of one machine.")
	}
	if err != nil {
		return err
	}
	return request.WriteJSON(w, struct{}{})
}

// ExplainAccess handles GET ?ozone-explain: whether a user may perform an action on a resource, and
// why, as "ozone s3 explain" shows it.
func (c *Service) ExplainAccess(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	d, err := access.Explain(r.Context(), c.Store, r.Query.Get("user"), r.Query.Get("action"), r.Query.Get("resource"))
	if iam.HasCode(err, "NoSuchEntity") {
		return s3err.Argument("user", r.Query.Get("user"), "There is no such user or role.")
	} else if err != nil {
		return err
	}
	return request.WriteJSON(w, d)
}
