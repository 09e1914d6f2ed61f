package server

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// configureErasureCoding translates MinIO's environment variables for the two storage classes into our settings.
// mostShards returns how many shards a stripe with a given parity can have in this store.
func configureErasureCoding(c *conf.Config, env *environment, mostShards func(parity int) int) error {
	// translate converts a variable such as EC:2 into a scheme, and sets key to format(scheme).
	translate := func(variable, key string, format func(scheme string) string) error {
		value := env.get(variable)
		if value == "" {
			return nil
		}
		scheme, err := schemeOf(value, mostShards)
		if err != nil {
			return cli.Usagef("%s: %v", variable, err)
		}
		// If the user has set the key directly, apply keeps that value and warns.
		if err := env.apply(c, variable, map[string]string{key: format(scheme)}); err != nil {
			return cli.Usagef("%s: %v", variable, err)
		}
		return nil
	}

	// The standard class becomes the store's default scheme.
	asIs := func(scheme string) string { return scheme }
	if err := translate("MINIO_STORAGE_CLASS_STANDARD", "mini.om.encoding.default", asIs); err != nil {
		return err
	}

	// Reduced redundancy is appended to the default list of CLASS=scheme entries. If the user has set that list,
	// translate discards the result.
	const classesKey = "mini.s3g.storage.classes"
	return translate("MINIO_STORAGE_CLASS_RRS", classesKey, func(scheme string) string {
		classes := append(c.Strings(classesKey), "REDUCED_REDUNDANCY="+scheme)
		return strings.Join(classes, ",")
	})
}

// The largest schemes.
const (
	maxParity = 4
	maxShards = 16 // as in MinIO
)

// schemeOf converts MinIO's notation EC:N into the name of an erasure coding scheme. The scheme has N parity shards,
// and as many data shards as fit. For example, EC:2 with six data folders gives four data and two parity shards.
//
// mostShards(N) is the total number of shards that fit. Each shard needs its own folder. In a cluster, no machine may
// hold more than N shards either, so that the data survive the loss of a machine.
func schemeOf(value string, mostShards func(parity int) int) (string, error) {
	const unlimitedParity = math.MaxInt // leaves the number of folders as the only limit
	folders := mostShards(unlimitedParity)
	parityLimit := min(folders/2, maxParity)

	number, hasPrefix := strings.CutPrefix(value, "EC:")
	parity, err := strconv.Atoi(number)
	isWellFormed := hasPrefix && err == nil
	isInRange := 1 <= parity && parity <= parityLimit
	if !isWellFormed || !isInRange {
		return "", fmt.Errorf("invalid value %q; with %d folders, use EC:N with N from 1 to %d",
			value, folders, parityLimit)
	}

	shards := min(mostShards(parity), maxShards)
	return client.Scheme{Data: shards - parity, Parity: parity}.String(), nil
}
