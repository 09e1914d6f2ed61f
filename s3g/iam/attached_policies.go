package iam

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// Users, groups and roles get managed policies, inline policies and permissions boundaries.

// Attach attaches managed policies to a user, group or role. Attaching one again has no effect.
func (tx *Tx) Attach(i *Identity, arns ...string) error {
	for _, arn := range arns {
		switch {
		case tx.Policy(arn) == nil:
			return noSuchPolicy(arn)
		case slices.Contains(i.Attached, arn):
			continue
		case len(i.Attached) == maxAttached:
			return limitExceeded("PoliciesPer"+string(i.Kind), maxAttached)
		}
		i.Attached = append(i.Attached, arn)
	}
	return nil
}

func attachPolicy(c *call, tx *Tx, i *Identity) error { return tx.Attach(i, c.Form.Get("PolicyArn")) }

func detachPolicy(c *call, _ *Tx, i *Identity) error {
	arn := c.Form.Get("PolicyArn")
	n := slices.Index(i.Attached, arn)
	if n < 0 {
		return fail(http.StatusNotFound, "NoSuchEntity", "Policy %s was not found.", arn)
	}
	i.Attached = slices.Delete(i.Attached, n, n+1)
	return nil
}

func listAttachedPolicies(c *call, i *Identity) (fields, error) {
	items := list{}
	for _, arn := range i.Attached {
		if p := c.state.Policy(arn); p != nil && strings.HasPrefix(p.Path, c.Form.Get("PathPrefix")) {
			items = append(items, fields{{"PolicyName", p.Name}, {"PolicyArn", arn}})
		}
	}
	return c.page("AttachedPolicies", items, "PolicyArn")
}

// putInline returns the operation that sets an inline policy. The limit is for all inline policies of an identity.
func putInline(kind Kind) operation {
	return func(c *call) (fields, error) {
		name, err := c.name("PolicyName", maxPolicyName)
		if err != nil {
			return nil, err
		}
		document, err := c.readPolicy("PolicyDocument", maxInline[kind], authz.ParseIdentity)
		if err != nil {
			return nil, err
		}
		return nil, c.change(kind, func(_ *Tx, i *Identity) error {
			i.Inline[name] = document
			total := 0
			for _, text := range i.Inline {
				total += policySize(text)
			}
			if total > maxInline[kind] {
				return limitExceeded("PolicySize", maxInline[kind])
			}
			return nil
		})
	}
}

func noInline(i *Identity, name string) error {
	return fail(http.StatusNotFound, "NoSuchEntity", "The %s policy with name %s cannot be found.", i.Kind, name)
}

func getInline(c *call, i *Identity) (fields, error) {
	name := c.Form.Get("PolicyName")
	document, ok := i.Inline[name]
	if !ok {
		return nil, noInline(i, name)
	}
	return fields{{i.Kind.parameter(), i.Name}, {"PolicyName", name}, {"PolicyDocument", encoded(document)}}, nil
}

func deleteInline(c *call, _ *Tx, i *Identity) error {
	name := c.Form.Get("PolicyName")
	if _, ok := i.Inline[name]; !ok {
		return noInline(i, name)
	}
	delete(i.Inline, name)
	return nil
}

func listInline(_ *call, i *Identity) (fields, error) {
	return fields{{"PolicyNames", slices.Sorted(maps.Keys(i.Inline))}, {"IsTruncated", false}}, nil
}

func putBoundary(c *call, tx *Tx, i *Identity) error {
	i.Boundary = c.Form.Get("PermissionsBoundary")
	if tx.Policy(i.Boundary) == nil {
		return noSuchPolicy(i.Boundary)
	}
	return nil
}

func deleteBoundary(_ *call, _ *Tx, i *Identity) error {
	i.Boundary = ""
	return nil
}
