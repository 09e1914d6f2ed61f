package revert

import (
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// AuditRevocation writes an audit record if a request is a step of "ozone admin revoke". err is the result of the step.
func AuditRevocation(log zerolog.Logger, req *ompb.Request, err error) {
	if !req.UndoesSetting || req.GetChangeIam() == nil {
		return
	}
	var names []string
	for _, d := range req.GetChangeIam().Documents {
		names = append(names, d.Name)
	}
	auditRecord(log, req, "Revoke", nil).Strs("names", names).Err(err).Msg("audit")
}
