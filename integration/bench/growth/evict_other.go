//go:build !linux

package main

import "errors"

func dropPages(int) error { return errors.New("a cold start can be measured only on Linux") }
