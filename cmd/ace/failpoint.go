//go:build failpoint

package main

import _ "github.com/ace-toolkit/ace/internal/testing/inject" // lets the environment inject faults
