package uploads

// DecodeRecord is for the fuzz target.
var DecodeRecord = decodeRecord
