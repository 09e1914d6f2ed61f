package conformance

import (
	"slices"
	"strings"
	"testing"
)

// Mode is the security mode of the store under test.
type Mode int

// The modes can be combined with |.
const (
	Open      Mode = 1 << iota // any access key is accepted
	Secure                     // signatures are verified and permissions enforced
	Anonymous                  // open mode, with unsigned requests
)

// Case checks one aspect of an S3 operation.
type Case struct {
	Name    string // Group/Operation/case
	Modes   Mode   // in which it runs
	Differs string // why the gateway differs from AWS here; "" if it does not
	Needs   Need
	Run     func(c *Client)
}

// Need is a feature that a case needs and not every target has.
type Need int

// The needs can be combined with |.
const (
	InProcess     Need = 1 << iota // the store is in this process, with a short lifecycle day
	EncryptionKey                  // the store has a key for SSE-S3
)

// Group is the first part of the name.
func (c *Case) Group() string { return c.part(0) }

// Operation is the second part of the name.
func (c *Case) Operation() string { return c.part(1) }

func (c *Case) part(i int) string { return strings.SplitN(c.Name, "/", 3)[i] }

// book collects cases. Each of the functions in groups adds those of its chapter.
type book struct {
	cases  []*Case
	prefix string // Group/Operation/
}

// op starts the cases of an operation.
func (b *book) op(groupAndOperation string) { b.prefix = groupAndOperation + "/" }

// add adds a case for open and secure mode.
func (b *book) add(name string, run func(c *Client)) *Case {
	c := &Case{Name: b.prefix + name, Modes: Open | Secure, Run: run}
	b.cases = append(b.cases, c)
	return c
}

// secure adds a case for secure mode only.
func (b *book) secure(name string, run func(c *Client)) *Case {
	c := b.add(name, run)
	c.Modes = Secure
	return c
}

// differs sets the reason why the gateway differs from AWS.
func (c *Case) differs(why string) *Case {
	c.Differs = why
	return c
}

func (c *Case) needs(n Need) *Case {
	c.Needs |= n
	return c
}

func (c *Case) modes(m Mode) *Case {
	c.Modes = m
	return c
}

// Cases returns all cases, in the order of their groups.
func Cases() []*Case {
	var b book
	for _, chapter := range []func(*book){
		ozoneChapter, authChapter, payloadChapter, presignChapter, bucketChapter, listChapter, objectChapter, appendChapter, copyChapter, renameChapter, multipartChapter, checksumChapter, tagChapter, aclChapter, policyChapter, versionChapter, lockChapter, encryptionChapter, corsChapter, websiteChapter, postChapter, lifecycleChapter, notificationChapter, clientChapter,
	} {
		chapter(&b)
	}
	return b.cases
}

// Run runs every case that applies to tg as a subtest of t named
// Group/Operation/case. Cases use buckets of their own.
func Run(t *testing.T, tg Target) {
	if tg.Other.AccessKey == "" {
		tg.Other = User{AccessKey: "other-user", SecretKey: "other-secret"}
	}
	hc := newHTTP(t, tg)
	cases := Cases()
	for group := range slices.Values(groupsOf(cases)) {
		t.Run(group, func(t *testing.T) {
			for _, tc := range cases {
				if tc.Group() != group || tc.Modes&tg.mode() == 0 || tc.Needs&^tg.Has != 0 {
					continue
				}
				t.Run(strings.TrimPrefix(tc.Name, group+"/"), func(t *testing.T) {
					t.Parallel()
					tc.Run(&Client{t: t, tg: tg, hc: hc})
				})
			}
		})
	}
}

// groupsOf returns the groups in order.
func groupsOf(cases []*Case) (groups []string) {
	for _, c := range cases {
		if !slices.Contains(groups, c.Group()) {
			groups = append(groups, c.Group())
		}
	}
	return groups
}
