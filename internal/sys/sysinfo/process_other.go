//go:build !darwin

package sysinfo

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// statField returns a field of /proc/PID/stat by its number in proc(5), from 3 on. It is 0 if the
// system does not say.
func statField(pid, number int) int64 {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	// Field 3 follows the name, which is in parentheses and may be any text.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) <= number-3 {
		return 0
	}
	value, _ := strconv.ParseInt(fields[number-3], 10, 64)
	return value
}

// ParentOf returns the parent of a process, or 0 if the system does not say.
func ParentOf(pid int) int { return int(statField(pid, 4)) }

// StartOf returns a number that distinguishes a process from an earlier one with its ID, or 0 if
// the system does not say.
func StartOf(pid int) int64 { return statField(pid, 22) }

// ArgumentsOf returns the command line of a process, if the system says.
func ArgumentsOf(pid int) []string {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.Split(string(line), "\x00")
}
