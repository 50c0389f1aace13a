"""Database edits as values that queries yield, the machine that writes them, and the writer that finds refused rows."""
