package revert

import (
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// AuditIfRevocation writes an audit record if a request is a step of "ozone admin revoke", which reverts what a stolen
// key has done. err is the result of the step.
func AuditIfRevocation(log zerolog.Logger, req *ompb.Request, err error) {
	// Only a revocation and the undo of a bucket's settings set UndoesSetting, and the latter never changes IAM.
	iamChange := req.GetChangeIam()
	isRevocation := req.UndoesSetting && iamChange != nil
	if !isRevocation {
		return
	}

	var names []string
	for _, document := range iamChange.Documents {
		names = append(names, document.Name)
	}
	auditRecord(log, req, "Revoke", nil).Strs("names", names).Err(err).Msg("audit")
}
