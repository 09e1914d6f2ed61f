package access

import (
	"net/url"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// IAMRequest describes an authenticated request to package iam. form has the parameters of IAM's query API.
func (a *Control) IAMRequest(r *request.Request, form url.Values) *iam.Request {
	return &iam.Request{
		ID: r.ID, Began: r.Start, Form: form, Open: !a.Secure,
		Caller: r.Caller, AccessKey: r.Auth.AccessKey, Secret: r.Secret, Token: r.Token,
		ConditionKeys: &ConditionKeys{R: r}, Renew: func(caller *iam.Caller) { r.Caller = caller },
	}
}
