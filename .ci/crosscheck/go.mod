module github.com/ace-toolkit/ace/crosscheck

go 1.26.0
