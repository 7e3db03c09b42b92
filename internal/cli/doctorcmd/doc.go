// Package doctorcmd implements ace doctor and its checks.
package doctorcmd
